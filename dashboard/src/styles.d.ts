// esbuild bundles the imported style sheets, which export nothing.
declare module "*.css" {}
