// How long a frame of each view takes, from a move of the slider to the finished layout: node frames.mjs REPLAY.html

import { pathToFileURL } from 'node:url';
import { VIEWS, WIDE, button, launch } from './browser.mjs';

const browser = await launch();
const page = await browser.newPage({ viewport: WIDE });
const began = Date.now();
await page.goto(pathToFileURL(process.argv[2]).href);
await button(page, 'Forks').waitFor();
console.log(`open after ${Date.now() - began} ms`);
for (const view of VIEWS) {
  await button(page, view).click();
  const times = await page.getByRole('slider').evaluate(async (slider) => {
    const measured = [];
    for (let step = 1; step <= 100; step += 1) {
      // The page draws between these two calls of one frame.
      const start = new Promise((done) => requestAnimationFrame(() => done(performance.now())));
      slider.value = (slider.max * step) / 100;
      slider.dispatchEvent(new Event('input'));
      await new Promise(requestAnimationFrame);
      document.body.getBoundingClientRect();
      measured.push(performance.now() - (await start));
    }
    return measured.sort((a, b) => a - b).map(Math.round);
  });
  console.log(`${view}: median ${times[50]} ms, slowest ${times[99]} ms`);
}
await browser.close();
