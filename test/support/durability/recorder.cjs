/**
 * Records the syncs and renames of one thread, below `node:fs`. It is JavaScript, because workers
 * load it before their own code.
 *
 * Each event has what the files hold at that moment, so an unsynced change is seen
 * whichever thread, process or native call has made it. It can also make syncs fail.
 */
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { constants } = require('node:os')
const { dirname, join, resolve } = require('node:path')
const threads = require('node:worker_threads')
const { crc32 } = require('node:zlib')

const { appendFileSync, closeSync, lstatSync, openSync, readdirSync, readlinkSync, readSync } = fs
const O_PATH = 0o10000000
const piece = Buffer.allocUnsafe(1024 * 1024)

/** A descriptor for each inode that was seen, so that no other file gets its number. */
const held = new Map()

/** Whether a node has the bytes of its file, and not only their checksum. */
let keepsBytes = false
const ZEROS = Buffer.alloc(4096)

const pathOf = (fd) => readlinkSync(`/proc/self/fd/${fd}`)

/** The size and checksum of a file. */
function contentOf(path) {
  const fd = openSync(path, 'r')
  let [size, crc] = [0, 0]
  for (let count; (count = readSync(fd, piece, 0, piece.length, size)) > 0; size += count)
    crc = crc32(piece.subarray(0, count), crc)
  closeSync(fd)
  return size === 0 ? '' : `${size} ${crc}`
}

/** The size of a file, and its bytes in Base64, without the pages of zeros at its end. */
function bytesOf(path) {
  const fd = openSync(path, 'r')
  const parts = []
  let size = 0
  for (let count; (count = readSync(fd, piece, 0, piece.length, size)) > 0; size += count) {
    let end = count
    while (end >= ZEROS.length && ZEROS.equals(piece.subarray(end - ZEROS.length, end)))
      end -= ZEROS.length
    if (end > 0) parts.push([size, piece.toString('base64', 0, end)])
  }
  closeSync(fd)
  return { size, parts }
}

/** Undefined if another thread has just removed it. */
function inodeOf(path) {
  try {
    const seen = lstatSync(path, { bigint: true }).ino
    if (held.has(seen)) return seen
    const fd = openSync(path, O_PATH | fs.constants.O_NOFOLLOW)
    const { ino } = fs.fstatSync(fd, { bigint: true })
    if (held.has(ino)) closeSync(fd)
    else held.set(ino, fd)
    return ino
  } catch (error) {
    if (error.code === 'ENOENT') return undefined
    throw error
  }
}

/** What a sync of a file or directory makes durable: the content, or the inode of each name. */
function nodeOf(path, inode = inodeOf(path)) {
  const self = `/proc/self/fd/${held.get(inode)}`
  const stats = fs.fstatSync(held.get(inode))
  if (stats.isFile() && keepsBytes) return { path, inode: `${inode}`, ...bytesOf(self) }
  if (!stats.isDirectory())
    return { path, inode: `${inode}`, content: stats.isFile() ? contentOf(self) : '' }
  const names = readdirSync(self).map((name) => [name, inodeOf(join(self, name))?.toString()])
  return { path, inode: `${inode}`, names: Object.fromEntries(names.filter(([, its]) => its)) }
}

/** The nodes of a file, or of a directory and all that is in it. */
function treeOf(path, inode = inodeOf(path)) {
  if (inode === undefined) return []
  const node = nodeOf(path, inode)
  const below = Object.entries(node.names ?? {})
  return [node, ...below.flatMap(([name, its]) => treeOf(join(path, name), BigInt(its)))]
}

/**
 * Appends a line to `journal` for each event below `root`, until `stop` is called.
 * @param native the module with `syncfs`
 * @param claims the names of files whose renaming also records all of `root`
 * @param withBytes the nodes have the bytes of their files
 * @param isFailing is asked before each sync of this thread, with its path, and whether it is a syncfs
 */
function record({ root, journal, native, claims, withBytes = false, isFailing }) {
  keepsBytes = withBytes
  const undo = []
  const wrap = (object, name, wrapper) => {
    const original = object[name]
    object[name] = wrapper(original)
    undo.push(() => (object[name] = original))
  }
  // Node keeps the functions that it finds at the first `rmSync`, so a wrapper may outlive `stop`.
  const isWatched = (path) => undo.length > 0 && `${path}/`.startsWith(`${root}/`)
  const write = (event) => appendFileSync(journal, `${JSON.stringify(event)}\n`)

  const now = () => Number(process.hrtime.bigint())
  let hasFailed = false
  const ioError = () => Object.assign(new Error('EIO: i/o error, fsync'), { code: 'EIO' })

  /** A sync covers what was written before it began, and counts once it has ended. Undefined if it fails. */
  function beginSync(find) {
    const begun = now()
    const nodes = find()
    if (nodes.length > 0 && isFailing?.(nodes[0].path, nodes.length > 1) === true) {
      hasFailed = true
      write({ kind: 'failure', begun, nodes })
      return undefined
    }
    return () => {
      if (nodes.length > 0 && undo.length > 0) write({ kind: 'sync', begun, nodes })
    }
  }
  const ofDescriptor = (fd) => () => {
    const path = pathOf(fd)
    return isWatched(path) && fs.fstatSync(fd).nlink > 0 ? [nodeOf(path)] : []
  }
  const syncing = (find, fail) => (sync) => (fd) => {
    const end = beginSync(find(fd))
    if (end === undefined) return fail()
    const result = sync(fd)
    if (!(result < 0)) end()
    return result
  }

  for (const name of ['fsync', 'fdatasync']) {
    wrap(
      fs,
      `${name}Sync`,
      syncing(ofDescriptor, () => {
        throw ioError()
      }),
    )
    wrap(fs, name, (sync) => (fd, done) => {
      const end = beginSync(ofDescriptor(fd))
      if (end === undefined) return void setImmediate(done, ioError())
      sync(fd, (error) => {
        if (!error) end()
        done(error)
      })
    })
  }
  wrap(
    require(native),
    'syncfs',
    syncing(
      (fd) => () => (fs.fstatSync(fd).dev === lstatSync(root).dev ? treeOf(root) : []),
      () => -constants.errno.EIO,
    ),
  )

  /** Before the first change of each kind to a segment, records its directories and their backups. */
  const changed = new Set()
  function beforeChange(how, path) {
    if (!path.endsWith('.log') || !isWatched(path) || changed.has(how + path)) return
    changed.add(how + path)
    const folders = [dirname(path), dirname(dirname(path))]
      .filter(isWatched)
      .map((dir) => nodeOf(dir))
    const backups = Object.keys(folders[0].names).filter((name) => name.startsWith('kafkats-cut-'))
    const kept = backups.flatMap((name) => treeOf(join(dirname(path), name)))
    write({ kind: 'change', path, nodes: [...folders, ...kept] })
  }
  const truncated = new Set()
  for (const name of ['writeSync', 'writevSync', 'ftruncateSync', 'unlinkSync']) {
    wrap(fs, name, (call) => (file, ...rest) => {
      const path = typeof file === 'number' ? pathOf(file) : resolve(String(file))
      if (path.endsWith('.log') && isWatched(path)) {
        beforeChange(name, path)
        if (name === 'ftruncateSync' && rest[0] < fs.fstatSync(file).size) truncated.add(path)
        else if (name.startsWith('write') && truncated.delete(path))
          write({ kind: 'report', moment: 'before it is written again', nodes: [nodeOf(path)] })
      }
      return call(file, ...rest)
    })
  }

  /** After a failed sync, records which bytes are written or cut. The sources give each write its position last. */
  for (const name of ['writeSync', 'writevSync', 'ftruncateSync']) {
    wrap(fs, name, (call) => (fd, ...rest) => {
      const count = call(fd, ...rest)
      const start = rest.at(-1)
      if (hasFailed && typeof start === 'number' && isWatched(pathOf(fd))) {
        const inode = `${fs.fstatSync(fd, { bigint: true }).ino}`
        write({ kind: 'write', begun: now(), inode, start, count, nodes: [] })
      }
      return count
    })
  }

  const renaming =
    (rename) =>
    (from, to, ...rest) => {
      const [source, target] = [resolve(String(from)), resolve(String(to))]
      for (const path of [source, target]) beforeChange('rename', path)
      if (isWatched(target)) {
        const all = claims.some((name) => target.endsWith(`/${name}`)) ? treeOf(root) : undefined
        write({ kind: 'rename', to: target, nodes: treeOf(source), all })
      }
      return rename(from, to, ...rest)
    }
  wrap(fs, 'renameSync', renaming)
  wrap(fs, 'rename', renaming)
  wrap(fs.promises, 'rename', renaming)

  threads.setEnvironmentData(__filename, { root, journal, native, claims, withBytes })
  wrap(
    threads,
    'Worker',
    (Worker) =>
      class extends Worker {
        constructor(entry, options) {
          // The flags of this process stay out, because a worker refuses those for V8.
          super(entry, { ...options, execArgv: ['--require', __filename] })
        }
      },
  )
  syncBuiltinESMExports()

  return {
    /** Records all of `root`. */
    note: (event) => write({ ...event, nodes: treeOf(root) }),
    stop() {
      // Some functions have two wrappers, and the outer one must go first.
      for (const each of undo.splice(0).reverse()) each()
      syncBuiltinESMExports()
      for (const fd of held.values()) closeSync(fd)
      held.clear()
    },
  }
}

module.exports = { record }

if (!threads.isMainThread) {
  const order = threads.getEnvironmentData(__filename)
  if (order !== undefined) record(order)
}
