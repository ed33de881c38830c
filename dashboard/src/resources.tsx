// Requested, allocated and used CPUs, memory and other resources.

import type { JSX } from "preact";
import { api, call } from "./api/client";
import { usePoll } from "./api/poll";
import type { Schemas } from "./api/types";
import { Facts, Table, Tags } from "./components/layout";
import { Meter } from "./components/state";
import { bytes, count, duration } from "./format";

type Usage = Schemas["UsageSummary"];

export const ENFORCEMENT: Record<string, string> = {
  cgroup: "cgroup: the kernel limits memory and CPU time",
  watch: "watch: the keeper kills a program at its memory limit",
};

/** The amounts above zero, by the names that graphs use. */
function amounts({ millicpus, memory_bytes, gpus, named = {} }: Schemas["Amounts"]): Map<string, number> {
  const all = [...Object.entries({ cpus: millicpus / 1_000, memory: memory_bytes, gpus }), ...Object.entries(named)];
  return new Map(all.filter(([, amount]) => amount > 0));
}

function text(name: string, amount: number): string {
  return name === "memory" ? bytes(amount) : String(amount);
}

export function Allocation({ of }: { of: Schemas["ForagerResources"] }): JSX.Element {
  const allocated = amounts(of.allocated);
  return (
    <>
      {[...amounts(of.capacity)].map(([name, max]) => {
        const value = allocated.get(name) ?? 0;
        return (
          <div key={name}>
            <Meter value={value} max={max} label={`${text(name, value)} of ${text(name, max)} ${name}`} />
          </div>
        );
      })}
      {of.reserved_for && <small>reserved for {of.reserved_for}</small>}
    </>
  );
}

function averageCpus({ cpu_ms, requested_cpu_us, run_ms }: Usage): string {
  const cpus = (ms: number): number => Number((ms / Math.max(run_ms, 1)).toFixed(2));
  return `${cpus(cpu_ms)}${requested_cpu_us > 0 ? ` of ${cpus(requested_cpu_us / 1_000)}` : ""}`;
}

function peakMemory({ peak_memory_bytes, requested_memory_bytes }: Usage): string {
  return `${bytes(peak_memory_bytes)}${requested_memory_bytes > 0 ? ` of ${bytes(requested_memory_bytes)}` : ""}`;
}

export function NodeResources({ of: { request, used } }: { of: Schemas["NodeResources"] }): JSX.Element {
  return (
    <>
      <h3>Resources</h3>
      <Facts
        of={{
          Request: request && <Tags of={[...amounts(request)].map(([name, it]) => `${name}=${text(name, it)}`)} />,
          "CPU time": used && duration(used.cpu_ms),
          "Average CPUs": used && averageCpus(used),
          "Peak memory": used && peakMemory(used),
          "Out of memory": used && used.out_of_memory > 0 && `${count(used.out_of_memory)} killed at the limit`,
        }}
      />
    </>
  );
}

export function AttemptUsage({ of }: { of?: Schemas["AttemptUsage"] }): JSX.Element | null {
  return of ? (
    <small>
      CPU {duration(of.cpu_ms)}, peak {bytes(of.peak_memory_bytes)}
    </small>
  ) : null;
}

export function ToolUsage(): JSX.Element | null {
  const page = usePoll("tools", () => call(api.GET("/v1/tools", { params: { query: { limit: 1_000 } } })), 5_000);
  const tools = page.data?.tools.flatMap(({ name, usage }) => (usage ? [{ name, usage }] : [])) ?? [];
  if (tools.length === 0) return null;
  return (
    <section class="card">
      <h2>Usage by tool</h2>
      <Table
        label="Usage by tool"
        headings={["Tool", ">Attempts", ">CPU time", ">Average CPUs", ">Peak memory", ">Out of memory"]}
      >
        {tools.map(({ name, usage }) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td class="number">{count(usage.attempts)}</td>
            <td class="number">{duration(usage.cpu_ms)}</td>
            <td class="number">{averageCpus(usage)}</td>
            <td class="number">{peakMemory(usage)}</td>
            <td class="number">{count(usage.out_of_memory)}</td>
          </tr>
        ))}
      </Table>
    </section>
  );
}
