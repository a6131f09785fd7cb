import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, test } from 'vitest'
import {
  blocksOf,
  commandNames,
  difference,
  exampleFolder,
  PageFolder,
  ROOT,
  shownCommands,
} from '../support/shown-commands.ts'
import { bundledScript } from '../support/folders/bundled-script.ts'

/** Pages whose `console` blocks run here, each as a whole in its own directory. */
const PAGES = [
  'docs/troubleshooting.md',
  'docs/compatibility.md',
  'docs/cookbook.md',
  'docs/finding-records.md',
  'docs/report.md',
]

const WRITES = process.env['WRITE_DOCS'] === '1'

/** With WRITE_DOCS=1 outputs that differ are written to the page, except those that are shortened with `…`. */
test.each(PAGES)('%s: every command prints what the page shows', async (page) => {
  const commands = shownCommands(page)
  expect(commands.length).toBeGreaterThan(0)
  const folder = page === 'docs/cookbook.md' ? exampleFolder() : new PageFolder()
  let text = readFileSync(join(ROOT, page), 'utf8')
  for (const { command, output, source } of commands) {
    const printed = await folder.run(command)
    const problem = difference(output, printed)
    const writes = WRITES && !output.includes('…')
    if (!writes) expect.soft(problem, `$ ${command}`).toBeUndefined()
    else if (problem !== undefined)
      text = text.replace(
        `${source}${output}`,
        () => `${source}${printed}${output === '' ? '\n' : ''}`,
      )
  }
  if (WRITES) writeFileSync(join(ROOT, page), text)
})

test.each([...PAGES, 'README.md', 'docs/library.md'])(
  '%s: other blocks are those that other tests run',
  (page) => {
    const shell = [
      // .ci/run runs these.
      'npm ci && node bin/dev.js verify fixtures/broker-4.1.0\nnpm ci && npm test\n',
      'npm install --global "./$(npm pack --silent)"\n',
      // The same commands run on fixtures further down the page.
      'kafkats verify /data/orders-0              # what is wrong\nkafkats recover /data/orders-0 --dry-run   # what a broker would do about it\n',
    ]
    const examples = readdirSync(join(ROOT, 'docs/examples')).map((name) =>
      readFileSync(join(ROOT, 'docs/examples', name), 'utf8')
        .replace("'../../src/server/index.ts'", "'kafkats/server'")
        .replace("'../../src/operations/index.ts'", "'kafkats/operations'")
        .replace("'../../src/index.ts'", "'kafkats'"),
    )
    for (const { language, text } of blocksOf(page)) {
      if (language === 'ts') expect(examples).toContain(text)
      else if (language === 'sh') expect(shell).toContain(text)
      else expect(language).toBe('console')
    }
  },
)

test.each([
  ['broker.ts', ''],
  ['engine.ts', '0n\n0n first\n'],
])('docs/examples/%s runs as it stands', async (name, printed) => {
  const outfile = await bundledScript(`docs/examples/${name}`)
  const { stdout, stderr, status } = spawnSync(process.execPath, [outfile], {
    cwd: dirname(outfile),
    encoding: 'utf8',
    env: { ...process.env, KAFKAJS_NO_PARTITIONER_WARNING: '1' },
  })
  expect({ stderr: stderr.replaceAll(/^\{"level":.*\n/gm, ''), status }).toEqual({
    stderr: '',
    status: 0,
  })
  expect(stdout).toBe(printed)
})

it('docs/examples/backup.ts checks a backup and reads from it', async () => {
  const outfile = await bundledScript('docs/examples/backup.ts')
  const cwd = exampleFolder('backup').folder
  const { stdout, stderr, status } = spawnSync(process.execPath, [outfile], {
    cwd,
    encoding: 'utf8',
  })
  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
  expect(stdout).toMatch(/^0n v1\n8n v38\n/)
})

it('the picture shows what the commands print now', async () => {
  const argv = [await bundledScript('scripts/picture.ts'), '--check']
  const { stderr, status } = spawnSync(process.execPath, argv, { encoding: 'utf8' })
  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
})

it('the README names every command and every page', () => {
  const readme = readFileSync(join(ROOT, 'README.md'), 'utf8')
  expect(commandNames().filter((name) => !readme.includes(`\`${name}`))).toEqual([])
  const pages = readdirSync(join(ROOT, 'docs')).filter((name) => name.endsWith('.md'))
  expect(pages.filter((name) => !readme.includes(`(docs/${name})`))).toEqual([])
})

/** The anchors that GitHub gives to the headings of a page. */
function anchorsOf(path: string): string[] {
  return [...readFileSync(path, 'utf8').matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

it('every link between our pages leads to a file, and to a heading in it', () => {
  const pages = [
    ...['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'fixtures/README.md'],
    ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.md'))
      .map((path) => join('docs', path)),
  ]
  const broken = pages.flatMap((page) =>
    [...readFileSync(join(ROOT, page), 'utf8').matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)]
      .filter(([, target = '', anchor]) => {
        const path = target === '' ? join(ROOT, page) : join(ROOT, dirname(page), target)
        return !existsSync(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor))
      })
      .map(([link]) => `${page}: ${link}`),
  )
  expect(broken).toEqual([])
})
