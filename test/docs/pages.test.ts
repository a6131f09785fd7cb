import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, test } from 'vitest'
import { COMMAND_GROUPS } from '../../src/cli/help-groups.ts'
import { openLog } from '../../src/index.ts'
import {
  blocksOf,
  commandNames,
  difference,
  exampleDir,
  PageDir,
  ROOT,
  shownCommands,
} from '../support/shown-commands.ts'
import { bundledScripts } from '../support/dirs/bundled-script.ts'
import { BIN } from '../support/run-bin.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { needLinux } from '../support/linux.ts'

const WITH_EXAMPLE_DATA = [
  'README.md',
  'docs/cookbook.md',
  'docs/finding-records.md',
  'docs/export.md',
  'docs/repair.md',
]
/** Pages whose `console` blocks run here, each as a whole in its own directory. */
const PAGES = [
  ...WITH_EXAMPLE_DATA,
  'docs/library.md',
  'docs/tutorial.md',
  'docs/troubleshooting.md',
  'docs/compatibility.md',
  'docs/sources.md',
  'docs/verify.md',
  'docs/reference/conditions.md',
  'docs/reference/log-directories.md',
  'docs/reference/losses.md',
  'docs/reference/quorum.md',
  'docs/reference/repairs.md',
]

/** What the first command of the README verifies. */
const FIRST_LOG = 'fixtures/broker-4.1.0/payments-0'
const SETUP = `alias kafkats="node '$PWD/bin/dev.js'"\nnpm run --silent example-data\n`
/** Recipes with programs that the tests do not install. `blocks.test.ts` parses their lines of kafkats. */
const OTHER_PROGRAMS = /^ *(duckdb|kaskade) /m
/** `pipes.test.ts` runs these. */
const PIPES = /^kubectl exec .* \|$/m
/** `echo $?` keeps the status of the command before it. */
const FINDS_DAMAGE = /^kafkats verify |--dry-run|^echo \$\?/

const WRITES = process.env['WRITE_DOCS'] === '1'

const textOf = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

const EXAMPLES_THAT_RUN = [
  ...['ledger', 'withdraw', 'outbox', 'follow'],
  ...['append', 'broker', 'retention', 'compact', 'engine', 'registry', 'backup', 'cursor'],
]

let bundles: ReturnType<typeof bundledScripts> | undefined

/** The first call bundles all scripts, which takes much less time than one after the other. */
async function bundled(script: string): Promise<string> {
  const examples = EXAMPLES_THAT_RUN.map((name) => `docs/examples/${name}.ts`)
  bundles ??= bundledScripts([...examples, 'scripts/picture.ts'])
  return (await bundles)(script)
}

/** The name of a backup depends on the clock, and the figures of a benchmark and their widths on the machine. */
function withoutChance(command: string, output: string): string {
  if (command.startsWith('kafkats bench '))
    return output
      .replaceAll(/\b\d[\d.,]*/g, 'N')
      .replaceAll(/([ ─█])\1+/g, '$1')
      .replaceAll(/Node \S+/g, 'Node')
  // The ledger's records have the time of the run.
  if (command.includes('ledger')) return output.replaceAll(/[\d-]{10}T[\d:.]+Z/g, 'TIME')
  return command.includes('--now') ? output : output.replaceAll(/\d{8}T\d{6}Z(-\d+)?/g, 'TIME')
}

/** With WRITE_DOCS=1 outputs that differ are written to the page, except those that are shortened with `…`. */
test.each([...PAGES, 'docs/reference/files.md'])(
  '%s: every command prints what the page shows',
  async (page) => {
    needLinux()
    const commands = shownCommands(page)
    expect(commands.length).toBeGreaterThan(0)
    const dir = WITH_EXAMPLE_DATA.includes(page) ? exampleDir() : new PageDir()
    if (page === 'docs/library.md')
      for (const name of ['ledger', 'withdraw', 'outbox'])
        symlinkSync(await bundled(`docs/examples/${name}.ts`), join(dir.folder, `${name}.mjs`))
    let text = textOf(page)
    for (const { command, output, source } of commands) {
      const printed = await dir.run(command)
      const problem = difference(withoutChance(command, output), withoutChance(command, printed))
      if (page === 'README.md' || page === 'docs/export.md') expect(dir.exitStatus, command).toBe(0)
      if (page === 'docs/repair.md') {
        expect(FINDS_DAMAGE.test(command) ? [0, 3] : [0], command).toContain(dir.exitStatus)
      }
      if (page === 'README.md' || page === 'docs/tutorial.md') {
        expect
          .soft(`${source}${printed}`.split('\n').filter((line) => line.length > 80))
          .toEqual([])
      }
      const writes = WRITES && !output.includes('…')
      if (!writes) expect.soft(problem, `$ ${command}`).toBeUndefined()
      else if (problem !== undefined)
        text = text.replace(
          `${source}${output}`,
          () => `${source}${printed}${output === '' ? '\n' : ''}`,
        )
    }
    if (WRITES) writeFileSync(join(ROOT, page), text)
    if (page === 'docs/library.md') {
      const follow = await bundled('docs/examples/follow.ts')
      expect(await dir.run(`node '${follow}'`)).toBe('cash -30\nrent 30\ncash -5\nsavings 5')
    }
    if (WITH_EXAMPLE_DATA.includes(page)) {
      // A reader goes on to the next page, whose outputs need the example data unchanged.
      expect(await dir.run('kafkats diff data backup')).toBe('18 partitions are the same.')
    }
  },
)

test.each([...PAGES, 'docs/reference/library.md', 'docs/platforms.md'])(
  '%s: other blocks are those that other tests run',
  (page) => {
    const shell = [
      // .ci/run runs these.
      `npm ci && node bin/dev.js verify ${FIRST_LOG}\nnpm ci && npm test\n`,
      'npm install --global "./$(npm pack --silent)"\n',
      'npm run archive -- kafkats.tar.gz\n',
      // scripts/check-archive.ts unpacks and runs an archive, but without another Node, sudo or a pod.
      'npm run archive -- kafkats.tar.gz --node node-v26.15.1-linux-arm64/bin/node --target linux-arm64\n',
      'sudo tar -xzf kafkats.tar.gz -C /opt\nsudo -u kafka /opt/kafkats/bin/kafkats verify /var/lib/kafka/data\n',
      'kubectl exec -i kafka-0 -- tar -xzf - -C /tmp <kafkats.tar.gz\nkubectl exec kafka-0 -- /tmp/kafkats/bin/kafkats verify /var/lib/kafka/data\n',
      // A test below runs these.
      SETUP,
      // No test runs this tool of Kafka's, which needs a cluster that has lost its quorum.
      'kafka-leader-election.sh --bootstrap-server HOST:PORT --election-type unclean --all-topic-partitions\n',
    ]
    const examples = readdirSync(join(ROOT, 'docs/examples')).map((name) =>
      readFileSync(join(ROOT, 'docs/examples', name), 'utf8')
        .replace("'../../src/server/index.ts'", "'kafkats/server'")
        .replace("'../../src/operations/index.ts'", "'kafkats/operations'")
        .replace("'../../src/index.ts'", "'kafkats'"),
    )
    for (const { language, text } of blocksOf(page)) {
      if (['docs/cookbook.md', 'docs/export.md'].includes(page) && language === 'sh')
        expect(text).toMatch(text.startsWith('kubectl') ? PIPES : OTHER_PROGRAMS)
      else if (language === 'ts') expect(examples).toContain(text)
      else if (language === 'sh') expect(shell).toContain(text)
      // test/commands/verify/cluster.test.ts compares this block with the output for a cluster.
      else if (page === 'docs/troubleshooting.md' && language === 'text')
        expect(text).toMatch(/^broker 3\n  warning C6-broker-absent\n/)
      else if (language === 'text') expect(text).toMatch(/^orders-0\/kafkats-cut-/)
      else expect(language).toBe('console')
    }
  },
)

test('the first command of the README ends without a note or a warning', () => {
  const run = spawnSync(process.execPath, [BIN, 'verify', FIRST_LOG], {
    cwd: ROOT,
    encoding: 'utf8',
  })
  expect([run.status, run.stderr]).toEqual([0, ''])
  expect(run.stdout).toMatch(/^1 partition, [^\n]*\nIntact\n$/)
})

test.each([
  ['append.ts', '0n paid\n'],
  ['broker.ts', ''],
  ['retention.ts', ''],
  ['compact.ts', ''],
  ['engine.ts', '0n\n0n first\n'],
  ['registry.ts', "[ '127.0.0.1:PORT' ] http://127.0.0.1:PORT\n"],
])('docs/examples/%s runs as it stands', async (name, printed) => {
  const outfile = await bundled(`docs/examples/${name}`)
  // kafkajs sets a timer with a negative delay, of which newer releases of Node warn.
  const flags = name === 'broker.ts' ? ['--disable-warning=TimeoutNegativeWarning'] : []
  const { stdout, stderr, status } = spawnSync(process.execPath, [...flags, outfile], {
    cwd: dirname(outfile),
    encoding: 'utf8',
    env: { ...process.env, KAFKAJS_NO_PARTITIONER_WARNING: '1' },
  })
  expect({ stderr: stderr.replaceAll(/^\{"level":.*\n/gm, ''), status }).toEqual({
    stderr: '',
    status: 0,
  })
  expect(stdout.replaceAll(/:\d+/g, ':PORT')).toBe(printed)
})

// Above 1,024 lines, readline pauses its input, and resumes it even after it was closed.
it.each([0, 1100])('the outbox stops cleanly on SIGTERM with %d jobs waiting', async (waiting) => {
  needLinux()
  const [outfile, cwd] = [await bundled('docs/examples/outbox.ts'), temporaryDir()]
  const jobs = Array.from({ length: 1 + waiting }, (_, n) => `${n}\n`)
  const child = spawn(process.execPath, [outfile], { cwd })
  child.stdout.once('data', () => child.kill('SIGTERM'))
  let printed = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (printed += text))
  child.stdin.write(jobs.join(''))
  expect(await once(child, 'close')).toEqual([0, null])
  expect(readdirSync(join(cwd, 'outbox'))).not.toContain('.lock')
  const left = await openLog(join(cwd, 'outbox'), { readOnly: true })
  for await (const { value } of left.read()) printed += `sending ${String(value)}\n`
  expect(printed).toBe(jobs.map((job) => `sending ${job}`).join(''))
})

it.each(['backup.ts', 'cursor.ts'])('docs/examples/%s reads a key from a backup', async (name) => {
  needLinux()
  const outfile = await bundled(`docs/examples/${name}`)
  const cwd = exampleDir('backup').folder
  const { stdout, stderr, status } = spawnSync(process.execPath, [outfile], {
    cwd,
    encoding: 'utf8',
  })
  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
  expect(stdout).toMatch(/^0n v1\n8n v38\n/)
})

it('the picture shows what the commands print now', async () => {
  const argv = [await bundled('scripts/picture.ts'), '--check']
  const { stderr, status } = spawnSync(process.execPath, argv, { encoding: 'utf8' })
  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
})

it('the README sets up the command and its data, and a second time overwrites nothing', async () => {
  needLinux()
  const clone = new PageDir()
  for (const name of ['bin', 'node_modules', 'package.json', 'scripts'])
    symlinkSync(join(ROOT, name), join(clone.folder, name))
  const lines = `${SETUP}echo mine | kafkats append data/orders-0\n${SETUP}kafkats read data/orders-0 --last 1`
  const printed = await clone.run(`rm .bin/kafkats; shopt -s expand_aliases\n${lines}`)
  expect(printed).toMatch(/^made the log directory data\n[^]*\ndata exists[^]*\n2000 .* mine$/)
})

it('the README groups the commands as the help does', () => {
  const lines = textOf('README.md').split('\n')
  for (const [title, ids] of COMMAND_GROUPS) {
    const row = lines.find((line) => line.toUpperCase().startsWith(`| ${title} `))
    for (const id of ids) expect(row).toContain(`\`${id.replace(':', ' ')}`)
  }
})

it('the README names every command', () => {
  const readme = textOf('README.md')
  expect(commandNames().filter((name) => !readme.includes(`\`${name}`))).toEqual([])
})

it('the README lists the guide in the order of the index', () => {
  const guide = textOf('docs/README.md').match(/(?<=^\d+\. \[.*\]\()[^)]+/gm)
  expect(guide).toContain('repair.md')
  expect(textOf('README.md').match(/(?<=^\| \[.*\]\(docs\/)[^)]+/gm)).toEqual(guide)
})

it('the index names every page', () => {
  const index = textOf('docs/README.md')
  const pages = ['', 'reference/']
    .flatMap((dir) => readdirSync(join(ROOT, 'docs', dir)).map((name) => dir + name))
    .filter((name) => name.endsWith('.md') && name !== 'README.md')
  expect(pages.filter((name) => !index.includes(`(${name})`))).toEqual([])
})

/** The pages that hints, help texts and comments cite, each with words of the facts that they send a reader there for. */
const CITED_FACTS: Readonly<Record<string, readonly string[]>> = {
  'cookbook.md': ['npm run example-data'],
  'differences.md': ['## Not supported by the broker'],
  'formats/exports.md': ['`kafkats.resume`'],
  'formats/kafkats-unfinished.md': ['## The list of an append'],
  'formats/releases.md': ['index', 'ZooKeeper'],
  'limits.md': ['`kafkats.max.groups`'],
  'mirror.md': ['## Restoring into a running cluster', 'After an interruption'],
  'other-tools.md': ['## Where results differ'],
  'reference/conditions.md': ['PATH OPERATOR VALUE'],
  'reference/files.md': ['`partitionLeaderEpoch`', '### Limits'],
  'reference/losses.md': ['### Between two segments', 'the loss goes unnoticed'],
  'reference/repairs.md': ['### Restoring by hand', 'what can be lost'],
  'reference/test-broker.md': ['POST /brokers/1/faults'],
  'schema-registry.md': ['--schema-registry-port'],
  'serve-settings.md': ['## Configs', '`name:verifier`'],
  'serve.md': ['$ kafkats serve'],
  'verify.md': ['`L4-crc-mismatch`'],
}

it('every page that the sources cite has the facts that they cite it for', () => {
  const cited = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => textOf(join('src', path)).match(/(?<=\bdocs\/)[\w/-]+\.md(#[\w-]+)?/g) ?? [])
  expect(cited).toContain('verify.md')
  for (const citation of new Set(cited)) {
    const [page = '', anchor] = citation.split('#')
    expect.soft(Object.keys(CITED_FACTS)).toContain(page)
    const text = textOf(join('docs', page))
    expect
      .soft(
        CITED_FACTS[page]?.filter((fact) => !text.includes(fact)),
        page,
      )
      .toEqual([])
    if (anchor !== undefined) expect.soft(anchorsOf(join(ROOT, 'docs', page))).toContain(anchor)
  }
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
    [...textOf(page).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)]
      .filter(([, target = '', anchor]) => {
        const path = target === '' ? join(ROOT, page) : join(ROOT, dirname(page), target)
        return !existsSync(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor))
      })
      .map(([link]) => `${page}: ${link}`),
  )
  expect(broken).toEqual([])
})
