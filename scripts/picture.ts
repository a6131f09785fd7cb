/**
 * Draws docs/terminal.svg, the picture of the README: real commands over a copy of a damaged fixture, in the colours of
 * a terminal. The lines appear one command after the other, and a viewer without animation shows them all.
 *
 *   node scripts/picture.ts            writes the picture
 *   node scripts/picture.ts --check    compares it with what the commands print now, exit status 1 if it differs
 *
 * The time that a command took is left out, so that the same code draws the same bytes.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { runCli as run } from '../src/cli/run-cli.ts'

/** Bundled, the commands load in a moment. */
const { devBundle } = (await import(new URL('dev-bundle.js', import.meta.url).href)) as {
  readonly devBundle: () => string
}
const { runCli } = (await import(
  pathToFileURL(join(devBundle(), 'dist/bundle/run-cli.cjs')).href
)) as { runCli: typeof run }

const PICTURE = fileURLToPath(new URL('../docs/terminal.svg', import.meta.url))
const DAMAGED = fileURLToPath(
  new URL('../fixtures/damaged/flip-mid-segment/before/ledger-0', import.meta.url),
)

const COMMANDS: readonly (readonly string[])[] = [
  ['verify', 'ledger-0'],
  ['recover', 'ledger-0', '--salvage', 'rescued'],
  ['verify', 'rescued/ledger-0'],
]

const COLUMNS = 112
const CELL = 8.4
const LINE = 20
const MARGIN = 20
const BAR = 36
/** Seconds between a command and its output, and until the next command. */
const PAUSES = { output: 0.4, next: 1.2 }

const STYLE = `
  .window { fill: #ffffff; stroke: #d0d7de; }
  .text { fill: #1f2328; font: 14px ui-monospace, SFMono-Regular, Menlo, 'DejaVu Sans Mono', Consolas, monospace; white-space: pre; }
  .bold { font-weight: bold; }
  .dim, .prompt { fill: #59636e; }
  .red { fill: #c0252e; }
  .green { fill: #1a7f37; }
  .yellow { fill: #8a5a00; }
  .cyan { fill: #0a6c85; }
  @media (prefers-color-scheme: dark) {
    .window { fill: #0d1117; stroke: #3d444d; }
    .text { fill: #e6edf3; }
    .dim, .prompt { fill: #9198a1; }
    .red { fill: #ff7b72; }
    .green { fill: #56d364; }
    .yellow { fill: #e3b341; }
    .cyan { fill: #56d4dd; }
  }
  @keyframes appear { from { opacity: 0; } }
  .step { animation: appear 0.01s backwards; }
  @media (prefers-reduced-motion: reduce) { .step { animation: none; } }
`

/** What the commands print, as for a terminal of {@link COLUMNS} columns. */
async function outputs(): Promise<string[]> {
  const dir = mkdtempSync(join(tmpdir(), 'kafkats-picture-'))
  const printed: string[] = []
  try {
    cpSync(DAMAGED, join(dir, 'ledger-0'), { recursive: true })
    process.chdir(dir)
    process.env['OCLIF_COLUMNS'] = String(COLUMNS)
    Reflect.deleteProperty(process.env, 'NO_COLOR')
    process.env['TERM'] = 'xterm'
    for (const argv of COMMANDS) printed.push(await terminalOutput(argv))
  } finally {
    process.chdir('/')
    rmSync(dir, { recursive: true, force: true })
  }
  return printed
}

async function terminalOutput(argv: readonly string[]): Promise<string> {
  let text = ''
  const { isTTY } = process.stdout
  const own = Object.getOwnPropertyDescriptor(process.stdout, 'write')
  const take: typeof process.stdout.write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    text += typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString()
    const done = rest.at(-1)
    if (typeof done === 'function') queueMicrotask(() => (done as () => void)())
    return true
  }
  process.stdout.write = take
  process.stdout.isTTY = true
  try {
    await runCli([...argv])
  } finally {
    if (own === undefined) Reflect.deleteProperty(process.stdout, 'write')
    else Object.defineProperty(process.stdout, 'write', own)
    process.stdout.isTTY = isTTY
    process.exitCode = 0
  }
  return text.replace(/ in [\d.]+ m?s(?=\n|\u001b)/g, '')
}

interface Piece {
  readonly text: string
  readonly style: string
}

const STYLES: Readonly<Record<string, string>> = {
  1: 'bold',
  2: 'dim',
  31: 'red',
  32: 'green',
  33: 'yellow',
  36: 'cyan',
}

/** The text of a line between its ANSI codes, each piece with the style that they set. */
function pieces(line: string): Piece[] {
  const found: Piece[] = []
  let style = ''
  for (const [i, part] of line.split(/\u001b\[(\d+)m/).entries()) {
    if (i % 2 === 1) style = STYLES[part] ?? ''
    else if (part !== '') found.push({ text: part, style })
  }
  return found
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}

function draw(printed: readonly string[]): string {
  const groups: string[] = []
  let row = 0
  let seconds = 0.3
  const y = (): number => BAR + MARGIN + row * LINE
  const spans = (line: readonly Piece[]): string =>
    line
      .map(({ text, style }) => `<tspan class="${style}">${escaped(text)}</tspan>`)
      .join('')
      .replaceAll(' class=""', '')
  const group = (lines: readonly (readonly Piece[])[]): void => {
    const rows = lines.flatMap((line) => {
      const text =
        line.length === 0
          ? []
          : [`    <text x="${MARGIN}" y="${y()}" class="text">${spans(line)}</text>`]
      row++
      return text
    })
    groups.push(
      [
        `  <g class="step" style="animation-delay: ${seconds.toFixed(1)}s">`,
        ...rows,
        '  </g>',
      ].join('\n'),
    )
  }
  for (const [i, argv] of COMMANDS.entries()) {
    group([
      [
        { text: '$ ', style: 'prompt' },
        { text: ['kafkats', ...argv].join(' '), style: 'bold' },
      ],
    ])
    seconds += PAUSES.output
    group((printed[i] ?? '').trimEnd().split('\n').map(pieces))
    seconds += PAUSES.next
    row++
  }
  const width = Math.ceil(COLUMNS * CELL) + 2 * MARGIN
  const height = BAR + MARGIN + row * LINE
  const buttons = [0, 1, 2].map(
    (i) => `  <circle class="dim" cx="${MARGIN + i * 18}" cy="18" r="5" opacity="0.5"/>`,
  )
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`,
    '  <title>kafkats finds a flipped bit in a log, rescues all other records, and verifies the result</title>',
    `  <style>${STYLE}  </style>`,
    `  <rect class="window" x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="8"/>`,
    ...buttons,
    ...groups,
    '</svg>\n',
  ].join('\n')
}

const picture = draw(await outputs())
if (process.argv.includes('--check')) {
  if (readFileSync(PICTURE, 'utf8') !== picture) {
    process.stderr.write(
      'docs/terminal.svg is not what the commands print: node scripts/picture.ts\n',
    )
    process.exitCode = 1
  }
} else {
  writeFileSync(PICTURE, picture)
}
