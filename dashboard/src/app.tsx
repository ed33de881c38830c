// The frame around every view: navigation, the cluster's status and the login.

import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { denial, home, liveAt, may, overview, server, setToken, status } from "./api/connection";
import { Changes } from "./cluster/changes";
import { Cluster } from "./cluster/cluster";
import { Restore } from "./cluster/restore";
import { notice } from "./components/action";
import { Empty } from "./components/feedback";
import { Forager, Foragers } from "./foragers";
import { plural, time } from "./format";
import { Graph } from "./graphs/graph";
import { Graphs } from "./graphs/list";
import { Submit } from "./graphs/submit";
import { Home } from "./overview/home";
import { Login } from "./login";
import { Pending, PendingCount } from "./pending";
import { link, route } from "./router";
import { Schedule, Schedules } from "./schedules";
import { dark, toggleTheme } from "./theme";
import { computed } from "@preact/signals";

const SECTIONS = {
  home: "Home",
  graphs: "Graphs",
  pending: "Pending",
  schedules: "Schedules",
  archive: "Archive",
  foragers: "Foragers",
  cluster: "Cluster",
};

const isConnected = computed(() => overview.value !== undefined);
const seesChanges = computed(() => overview.value?.token != null && may("operate"));

export function App(): JSX.Element {
  const main = useRef<HTMLElement>(null);
  const [section = "home", id] = route.value.path;
  const page = `${section}/${id ?? ""}`;
  const shown = useRef(page);
  useEffect(() => {
    document.title = `${id ?? section} · Antfarm`;
    if (shown.current === page) return;
    shown.current = page;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page, section, id]);
  if (denial.value !== undefined) return <Login />;
  return (
    <>
      <header>
        <button class="skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <a class="brand" href={link([])}>
          Antfarm
        </a>
        <nav aria-label="Sections">
          {Object.entries(seesChanges.value ? { ...SECTIONS, changes: "Changes" } : SECTIONS).map(([name, title]) => (
            <a key={name} href={link([name])} aria-current={name === section ? "page" : undefined}>
              {title} {name === "pending" && isConnected.value && <PendingCount />}
            </a>
          ))}
        </nav>
        <Summary />
        <button onClick={toggleTheme}>{dark.value ? "Light" : "Dark"} theme</button>
      </header>
      <main ref={main} tabIndex={-1} class={status.value === "live" ? undefined : "stale"}>
        {status.value !== "live" && <Outage />}
        {isConnected.value ? <View key={page} section={section} id={id} /> : <Empty>Connecting…</Empty>}
        <div class="notice" role="status">
          {notice.value && <p class={notice.value.failed ? "bad" : "good"}>{notice.value.text}</p>}
        </div>
      </main>
    </>
  );
}

function View({ section, id }: { section: string; id?: string }): JSX.Element {
  switch (section) {
    case "home":
      return <Home />;
    case "cluster":
      return id === "restore" ? <Restore /> : <Cluster />;
    case "graphs":
      return id === undefined ? <Graphs /> : <Graph id={id} />;
    case "pending":
      return <Pending />;
    case "archive":
      return <Graphs archived />;
    case "changes":
      return <Changes />;
    case "submit":
      return <Submit />;
    case "foragers":
      return id === undefined ? <Foragers /> : <Forager name={id} />;
    case "schedules":
      return id === undefined ? <Schedules /> : <Schedule id={id} />;
    default:
      return (
        <>
          <h1>No such page</h1>
          <Empty>
            Go to the <a href={link([])}>home page</a>.
          </Empty>
        </>
      );
  }
}

function Summary(): JSX.Element {
  if (!overview.value) return <div class="summary" />;
  const { member, leader, epoch, alarms, token, role } = overview.value;
  const isLed = leader != null && status.value === "live";
  return (
    <div class="summary">
      {server.value !== home && (
        <a
          href={`${server.value}/${link(route.value.path, route.value.query)}`}
          title="The page has moved to this queen. If a reload fails, open this link."
        >
          via queen {member}
        </a>
      )}
      {alarms.length > 0 && (
        <a class={`badge ${alarms.some((alarm) => alarm.critical) ? "bad" : "warn"}`} href={link(["cluster"])}>
          {plural(alarms.length, "alarm")}
        </a>
      )}
      <span class={`badge ${isLed ? "good" : "bad"}`} role="status" aria-label="Leadership">
        {isLed ? `Queen ${leader} leads` : status.value === "offline" ? "Offline" : "No leader"} · epoch {epoch}
      </span>
      {token != null && (
        <>
          <span class="muted">
            {token} ({role})
          </span>
          <button onClick={() => setToken("")}>Log out</button>
        </>
      )}
    </div>
  );
}

function Outage(): JSX.Element {
  return (
    <p class="callout bad outage" role="alert">
      {status.value === "no-quorum" ? (
        <>
          <strong>No quorum.</strong> No leader has a majority of the queens, so nothing is scheduled, and guarded
          attempts stop when their lease ends. Start the queens that are down, or repair the network between them.
        </>
      ) : (
        <>
          <strong>No queen responds.</strong> Check your connection and that the queens run. The page keeps trying.
        </>
      )}{" "}
      <strong>The data below is stale{liveAt.value !== undefined && ` since ${time(liveAt.value)}`}.</strong>
    </p>
  );
}
