// page.mjs SOURCE FOLDER - bundles the page with the modules in FOLDER, and writes it as FOLDER/page.c.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename } from "node:path";

const [source, folder] = process.argv.slice(2);
const esbuild = createRequire(`${folder}/`)("esbuild");

// Returns the licence texts of all packages that are bundled into the page.
function licences() {
    const { packages } = JSON.parse(readFileSync(`${source}/package-lock.json`));
    return Object.entries(packages).filter(([path, { dev }]) => path && !dev).map(([path, { version }]) =>
        `==== ${path.replace("node_modules/", "")} ${version} ====\n\n${readFileSync(`${folder}/${path}/LICENSE`)}\n`).join("");
}

// Returns page.js, page.css, and one file for each module that is loaded with import().
async function bundle() {
    const { outputFiles } = await esbuild.build({
        absWorkingDir: source,
        entryPoints: ["page.jsx"],
        nodePaths: [`${folder}/node_modules`],
        outdir: folder,
        write: false,
        bundle: true,
        splitting: true,
        chunkNames: "[name]",
        minify: true,
        format: "esm",
        target: ["es2020", "safari15"],
        jsx: "automatic",
        jsxImportSource: "preact",
        footer: { js: "/* Third-party licences: licenses.txt */" },
    });
    return outputFiles;
}

// Use gzip for reproducible output; that of node's zlib depends on its version and on the CPU.
const pack = (input) => execFileSync("gzip", ["-9", "--no-name"], { input });

const made = await bundle().catch(() => process.exit(1)); // esbuild has already printed the error
const assets = [
    ["/", "text/html; charset=utf-8", false, readFileSync(`${source}/index.html`)],
    ["/icon.svg", "image/svg+xml", false, readFileSync(`${source}/icon.svg`)],
    ["/licenses.txt", "text/plain; charset=utf-8", true, pack(licences())],
    ...made.map(({ path, contents }) => [`/${basename(path)}`, `text/${path.endsWith(".css") ? "css" : "javascript"}; charset=utf-8`, true, pack(contents)]),
];
writeFileSync(`${folder}/page.c`, [
    '#include "node/io/http/assets.h"',
    ...assets.map(([, , , data], i) => `static const uint8_t DATA_${i}[] = {${data.join(",").replace(/(\d+,){32}/g, "$&\n")}};`),
    "const struct asset assets_all[] = {",
    ...assets.map(([path, type, isPacked], i) => `{"${path}", "${type}", ${isPacked}, {DATA_${i}, sizeof DATA_${i}}},`),
    "{0}};\n",
].join("\n"));
