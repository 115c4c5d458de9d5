// browser.mjs MODULES CHROMIUM - Node.js side of browser.py. Reads one JSON request per line and writes one JSON reply
// per line.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const [modules, executablePath] = process.argv.slice(2);
const { chromium } = createRequire(`${modules}/`)("playwright-core");
const browser = await chromium.launch({ executablePath, args: ["--disable-gpu"] });
let page, faults = [], received = 0;

const commands = {
    async tab(origin, patienceMs) {
        await page?.context().close();
        page = await (await browser.newContext({ viewport: { width: 1280, height: 800 }, timezoneId: "UTC" })).newPage();
        page.setDefaultTimeout(patienceMs);
        page.on("console", (message) => ["error", "warning"].includes(message.type()) && faults.push(message.text()));
        page.on("pageerror", (error) => faults.push(error.stack));
        page.on("dialog", (dialog) => faults.push(`a dialog: ${dialog.message()}`) && dialog.dismiss());
        page.on("request", (request) => request.url().startsWith(`${origin}/`) || faults.push(`asked ${request.url()}`));
    },
    faults: () => faults.splice(0),
    async count() {
        const session = await page.context().newCDPSession(page);
        received = 0;
        session.on("Network.loadingFinished", ({ encodedDataLength }) => (received += encodedDataLength));
        await session.send("Network.enable");
    },
    received: () => received,
    async download(selector, path) {
        const [download] = await Promise.all([page.waitForEvent("download"), page.click(selector)]);
        await download.saveAs(path);
        return download.suggestedFilename();
    },
    key: (name) => page.keyboard.press(name),
    type: (text) => page.keyboard.type(text),
    texts: (selector) => page.evaluate((all) => [...document.querySelectorAll(all)].map((one) => one.innerText), selector),
    async page(method, ...words) {
        const value = await page[method](...words);
        return method === "evaluate" || typeof value !== "object" ? value : null;
    },
};

for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...words] = JSON.parse(line);
    try {
        console.log(JSON.stringify({ value: (await commands[name](...words)) ?? null }));
    } catch (error) {
        console.log(JSON.stringify({ error: error.message }));
    }
}
await browser.close();
