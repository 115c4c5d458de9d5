// generate_llhttp.cjs - writes llhttp.c and llhttp.h into the current directory, as llhttp's bin/generate.ts does.
//
// Debian 13 ships the parser's generator but not its output. Usage: node generate_llhttp.cjs LLHTTP_SOURCE_DIR,
// with the generator and its dependencies in NODE_PATH (see cross.py).
const { readFileSync, writeFileSync } = require("node:fs");
const { CHeaders, HTTP } = require("llhttp");
const { LLParse } = require("llparse");

const source = process.argv[2];
const [major, minor, patch] = JSON.parse(readFileSync(`${source}/package.json`)).version.split(".");
const llparse = new LLParse("llhttp__internal");
const generated = llparse.build(new HTTP(llparse).build().entry, {
  c: { header: "llhttp" },
  headerGuard: "INCLUDE_LLHTTP_ITSELF_H_",
});

writeFileSync("llhttp.c", generated.c);
writeFileSync("llhttp.h", `#ifndef INCLUDE_LLHTTP_H_
#define INCLUDE_LLHTTP_H_
#define LLHTTP_VERSION_MAJOR ${major}
#define LLHTTP_VERSION_MINOR ${minor}
#define LLHTTP_VERSION_PATCH ${patch}
${generated.header}
${new CHeaders().build()}
${readFileSync(`${source}/src/native/api.h`)}
#endif
`);
