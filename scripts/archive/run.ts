/** Packs kafkats with a Node, for a Linux host that has none. docs/platforms.md shows how to use the archive. */
import * as fs from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { parseArgs } from 'node:util'
import { create } from 'tar'
import { InvalidArgumentError } from '../../src/base/errors.ts'
import { messageOf } from '../../src/base/platform/system-errors.ts'
import { storeCodeOfMainCommands } from './code.ts'
import { packClone, PROGRAMS, writeContents } from './contents.ts'
import { portableNode, TARGETS } from './node.ts'

const USAGE = 'npm run archive -- FILE.tar.gz [--node FILE] [--target TARGET] [--package FILE.tgz]'
const TARGET_NAMES = TARGETS.map(({ name }) => name).join(', ')
const HELP = `${USAGE}

  --node      the Node to pack, instead of the one that runs this script
  --target    the system that this Node must be for: ${TARGET_NAMES}
  --package   what "npm pack" has made of this clone, instead of a new build`
const OPTIONS = {
  node: { type: 'string' },
  target: { type: 'string' },
  package: { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const
const TOP_DIRECTORY = 'kafkats'

const wrongUsage = (cause: string): Error => new InvalidArgumentError(cause, { hint: USAGE })
/** npm runs a script in the root of the clone, wherever it was typed. */
const typedPath = (path: string): string => resolve(process.env['INIT_CWD'] ?? '', path)

function parse(): ReturnType<
  typeof parseArgs<{ options: typeof OPTIONS; allowPositionals: true }>
> {
  try {
    return parseArgs({ options: OPTIONS, allowPositionals: true })
  } catch (error) {
    throw wrongUsage(messageOf(error))
  }
}

function outputOf([name = '', ...others]: readonly string[]): string {
  if (!/\.(tar\.gz|tgz)$/.test(name) || others.length > 0)
    throw wrongUsage('name one file that ends in .tar.gz')
  const output = typedPath(name)
  if (!fs.existsSync(dirname(output))) throw wrongUsage(`${dirname(output)} does not exist`)
  if (fs.statSync(output, { throwIfNoEntry: false })?.isFile() === false)
    throw wrongUsage(`${output} is not a file`)
  fs.accessSync(dirname(output), fs.constants.W_OK)
  return output
}

function removedAtExit(path: string): string {
  process.on('exit', () => fs.rmSync(path, { recursive: true, force: true }))
  return path
}

/** The file gets its name only when it is complete. */
async function writeArchive(output: string, cwd: string): Promise<void> {
  const partial = removedAtExit(`${output}.${process.pid}.partial`)
  const programs = PROGRAMS.map((name) => `${TOP_DIRECTORY}/${name}`)
  const archive = create(
    {
      cwd,
      gzip: true,
      strict: true,
      // Any user can run what is unpacked, whoever packed it and with whatever umask.
      onWriteEntry(entry) {
        entry.mode = entry.type === 'Directory' || programs.includes(entry.path) ? 0o755 : 0o644
      },
      portable: true,
    },
    [TOP_DIRECTORY],
  )
  await pipeline(
    archive,
    fs.createWriteStream(partial, { fd: fs.openSync(partial, 'wx'), flush: true }),
  )
  fs.renameSync(partial, output)
}

async function main(): Promise<string> {
  const { values, positionals } = parse()
  if (values.help === true) return HELP
  const output = outputOf(positionals)
  if (values.target !== undefined && !TARGETS.some(({ name }) => name === values.target))
    throw wrongUsage(`the target ${values.target} is not one of ${TARGET_NAMES}`)
  const node = portableNode(typedPath(values.node ?? process.execPath), values.target)
  // npm takes a prefix behind a symbolic link for another project.
  const work = removedAtExit(fs.mkdtempSync(join(fs.realpathSync(tmpdir()), 'kafkats-archive-')))
  const tarball = values.package === undefined ? packClone(work) : typedPath(values.package)
  writeContents(join(work, TOP_DIRECTORY), { tarball, node })
  const hasCode = storeCodeOfMainCommands(join(work, TOP_DIRECTORY), join(work, 'data'))
  await writeArchive(output, work)
  const holds = `${output} holds kafkats and Node ${node.version} for ${node.target.name}`
  return hasCode ? holds : `${holds}, but no compiled code, because that Node does not run here`
}

// Without a listener, a signal would end the process before the temporary files are removed.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]))
}
try {
  console.log(await main())
} catch (error) {
  const isUsage = error instanceof InvalidArgumentError
  console.error(`Error: ${messageOf(error)}${isUsage ? `\nHint: ${error.hint}` : ''}`)
  process.exit(isUsage ? 2 : 1)
}
