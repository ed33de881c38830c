// Short names for the types that `npm run types` generates from the OpenAPI document.

import type { components } from "./schema";

export type Schemas = components["schemas"];
export type Counts = Schemas["Counts"];
export type InstanceState = Schemas["InstanceState"];
export type Overview = Schemas["Overview"];
export type Problem = Schemas["Problem"];
export type TokenRole = Schemas["TokenRole"];
