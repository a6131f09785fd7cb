/** Makes docs/report.png, which shows the verdict and the charts of an HTML report. It needs `chromium` on the PATH. */
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { writeExampleDirectory } from '../test/support/dirs/example-data.ts'

const PICTURE = fileURLToPath(new URL('../docs/report.png', import.meta.url))
const KAFKATS = fileURLToPath(new URL('../bin/dev.js', import.meta.url))
/** The example data was written on this day, so none of it has expired yet. */
const NOW = '2026-11-21T03:00:00Z'
/** The whole page would be too tall for the README. */
const LEFT_OUT = 'nav, h2, details, footer, .facts, #findings, #next'

const dir = mkdtempSync(join(tmpdir(), 'kafkats-picture-'))
try {
  const page = join(dir, 'report.html')
  writeExampleDirectory(dir, 'data')
  const argv = [KAFKATS, 'report', 'data/payments-0', '--html', page, '--now', NOW]
  execFileSync(process.execPath, argv, { cwd: dir })
  appendFileSync(page, `<style>${LEFT_OUT} { display: none }</style>`)
  execFileSync('chromium', [
    ...['--headless', '--disable-gpu', '--no-first-run', '--disable-quic', '--disable-sync'],
    ...['--disable-background-networking', '--disable-component-update'],
    // Chromium does not start as root with its sandbox.
    ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
    `--user-data-dir=${join(dir, 'profile')}`,
    ...['--hide-scrollbars', '--disable-lcd-text', '--window-size=1000,700'],
    `--screenshot=${PICTURE}`,
    pathToFileURL(page).href,
  ])
} finally {
  rmSync(dir, { recursive: true, force: true })
}
