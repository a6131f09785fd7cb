import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, it } from 'vitest'
import Report from '../../src/commands/report.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

/** The page of `report` in Debian's Chromium. */

const WIDTHS = [375, 768, 1600]
const INSTALL = `command -v chromium >/dev/null ||
  { apt-get update && apt-get install -y --no-install-recommends chromium; } >&2`

beforeAll(async () => {
  await promisify(execFile)('bash', ['-c', INSTALL])
}, 600_000)

/** Opens everything that can be opened, and writes how wide the page is, and what sticks out of it and cannot be scrolled to. */
const PROBE = `<!doctype html><body><script>
const open = (width) => new Promise((done) => {
  const frame = Object.assign(document.createElement('iframe'), { width, height: 900, src: 'report.html' })
  frame.style.border = 0
  frame.onload = () => {
    const page = frame.contentDocument
    for (const each of page.querySelectorAll('details')) each.open = true
    const texts = [...page.querySelectorAll('svg text, td, p, li, dd, h1, h2, h3, summary')]
    const outside = texts.filter((each) => each.getBoundingClientRect().right > width + 1 && !each.closest('[tabindex="0"]'))
    done({ width, isWider: page.documentElement.scrollWidth > width, texts: texts.length > 50,
      outside: outside.map((each) => each.textContent) })
  }
  document.body.append(frame)
})
Promise.all(${JSON.stringify(WIDTHS)}.map(open)).then((found) => { document.body.textContent = JSON.stringify(found) })
</script></body>`

it.each(['broker-4.1.0', 'damaged/flip-mid-segment/before'])(
  'the page of %s fits a phone and a wide screen',
  async (logDir) => {
    const dir = temporaryDir()
    const page = join(dir, 'report.html')
    await runCommand(Report, [join(FIXTURES, logDir), '--html', page, '--samples', '3'])
    writeFileSync(join(dir, 'probe.html'), PROBE)
    const { stdout } = await promisify(execFile)('chromium', [
      ...['--headless=new', '--no-sandbox', '--disable-gpu', '--virtual-time-budget=10000'],
      // The probe may look into the page, which is a file too.
      ...['--disable-web-security', `--user-data-dir=${join(dir, 'profile')}`],
      ...['--dump-dom', `file://${join(dir, 'probe.html')}`],
    ])
    const [, found = ''] = /<body>(.*)<\/body>/s.exec(stdout) ?? []
    expect(JSON.parse(found)).toEqual(
      WIDTHS.map((width) => ({ width, isWider: false, texts: true, outside: [] })),
    )
  },
)
