// The entry point.

import { render } from "preact";
import "uplot/dist/uPlot.min.css";
import "./base.css";
import "./views.css";
import "./drawings.css";
import { connect } from "./api/connection";
import { App } from "./app";

connect();
render(<App />, document.getElementById("app") ?? document.body);
