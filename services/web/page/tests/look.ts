// What is wrong with the look of the page: texts that are cut off or overlap, and whatever axe finds, such as a low contrast.

import AxeBuilder from '@axe-core/playwright';
import { expect, test, type Page } from '@playwright/test';

/** Texts that are cut off or overlap. Lists that scroll may show a part of their rows. */
function findFaults(): string[] {
  const faults: string[] = [];
  const texts: { text: string; box: DOMRect }[] = [];
  const walker = document.createTreeWalker(document.querySelector('dialog[open]') ?? document.body, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    const text = node.textContent!.trim();
    const parent = node.parentElement!;
    if (!text || !parent.checkVisibility({ visibilityProperty: true }) || parent.closest('.hidden, option, #candles, .views')) continue;
    const range = document.createRange();
    range.selectNodeContents(node);
    for (const box of range.getClientRects()) {
      if (box.width === 0) continue;
      let isShown = true;
      for (let around: Element | null = parent; around && around !== document.body; around = around.parentElement) {
        const style = getComputedStyle(around);
        if (style.overflowX === 'visible') continue;
        const edge = around.getBoundingClientRect();
        const isOutside = box.top < edge.top - 1 || box.bottom > edge.bottom + 1 || box.right > edge.right + 1;
        if ([style.overflowX, style.overflowY].includes('auto')) {
          isShown = !isOutside;
          if (isOutside) break;
        } else if (isOutside || box.left < edge.left - 1) {
          faults.push(`cut off: ${text}`);
        }
      }
      if (isShown && box.right > document.documentElement.clientWidth + 1) faults.push(`beyond the screen: ${text}`);
      if (isShown) texts.push({ text, box });
    }
  }
  texts.forEach(({ text, box }, at) => {
    for (const other of texts.slice(at + 1)) {
      const width = Math.min(box.right, other.box.right) - Math.max(box.left, other.box.left);
      const height = Math.min(box.bottom, other.box.bottom) - Math.max(box.top, other.box.top);
      if (width > 1 && height > 3) faults.push(`overlap: ${text} / ${other.text}`);
    }
  });
  if (document.documentElement.scrollWidth > document.documentElement.clientWidth) faults.push('the page scrolls sideways');
  return faults;
}

/** Nothing may be cut off or overlap. A picture of the page is kept in test-results. */
export async function checkLayout(page: Page, state: string) {
  // The operators' notice of an outcome stays at the top, and is meant to cover what scrolls beneath it.
  await page.evaluate(() => scrollTo(0, 0));
  await page.screenshot({ path: test.info().outputPath(`${state}.png`), fullPage: true });
  expect.soft(await page.evaluate(findFaults), state).toEqual([]);
}

/** Rows that look like those before them, which would take most of the time. */
const REPEATED = ['#tape li:nth-child(n + 5)', '.ask:nth-child(n + 3)', '.bid:nth-child(n + 16)', '#nodes .node:nth-child(n + 7)'];

/** Accessibility, above all the contrast of texts. */
export async function checkContrast(page: Page, state: string) {
  // Otherwise axe opens a second tab for its results, and Chromium draws this one seldom from then on. The page has no frames.
  const axe = new AxeBuilder({ page }).setLegacyMode(true).withTags(['wcag2a', 'wcag2aa', 'wcag21aa', 'wcag22aa']);
  const { violations } = await REPEATED.reduce((axe, rows) => axe.exclude(rows), axe).analyze();
  const found = violations.flatMap(({ id, nodes }) => nodes.map(({ target, failureSummary }) => `${id}: ${target.join(' ')}: ${failureSummary}`));
  expect.soft(found, state).toEqual([]);
}
