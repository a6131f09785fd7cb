/**
 * Records the syncs and renames of one thread, below `node:fs`. It is JavaScript, because workers
 * load it before their own code.
 *
 * Each event has what the files hold at that moment, so an unsynced change is seen
 * whichever thread, process or native call has made it.
 */
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { dirname, join, resolve } = require('node:path')
const threads = require('node:worker_threads')
const { crc32 } = require('node:zlib')

const { appendFileSync, closeSync, lstatSync, openSync, readdirSync, readlinkSync, readSync } = fs
const O_PATH = 0o10000000
const piece = Buffer.allocUnsafe(1024 * 1024)

/** A descriptor for each inode that was seen, so that no other file gets its number. */
const held = new Map()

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
 */
function record({ root, journal, native, claims }) {
  const undo = []
  const wrap = (object, name, wrapper) => {
    const original = object[name]
    object[name] = wrapper(original)
    undo.push(() => (object[name] = original))
  }
  // Node keeps the functions that it finds at the first `rmSync`, so a wrapper may outlive `stop`.
  const isWatched = (path) => undo.length > 0 && `${path}/`.startsWith(`${root}/`)
  const write = (event) => appendFileSync(journal, `${JSON.stringify(event)}\n`)

  /** A sync covers what was written before it began, and counts once it has ended. */
  function beginSync(find) {
    const begun = Number(process.hrtime.bigint())
    const nodes = find()
    return () => {
      if (nodes.length > 0 && undo.length > 0) write({ kind: 'sync', begun, nodes })
    }
  }
  const ofDescriptor = (fd) => () => {
    const path = pathOf(fd)
    return isWatched(path) && fs.fstatSync(fd).nlink > 0 ? [nodeOf(path)] : []
  }
  const syncing = (find) => (sync) => (fd) => {
    const end = beginSync(find(fd))
    const result = sync(fd)
    if (!(result < 0)) end()
    return result
  }

  for (const name of ['fsync', 'fdatasync']) {
    wrap(fs, `${name}Sync`, syncing(ofDescriptor))
    wrap(fs, name, (sync) => (fd, done) => {
      const end = beginSync(ofDescriptor(fd))
      sync(fd, (error) => {
        if (!error) end()
        done(error)
      })
    })
  }
  wrap(
    require(native),
    'syncfs',
    syncing((fd) => () => (fs.fstatSync(fd).dev === lstatSync(root).dev ? treeOf(root) : [])),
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

  threads.setEnvironmentData(__filename, { root, journal, native, claims })
  wrap(
    threads,
    'Worker',
    (Worker) =>
      class extends Worker {
        constructor(entry, options) {
          super(entry, { ...options, execArgv: [...process.execArgv, '--require', __filename] })
        }
      },
  )
  syncBuiltinESMExports()

  return {
    /** Records all of `root`. */
    note: (event) => write({ ...event, nodes: treeOf(root) }),
    stop() {
      for (const each of undo.splice(0)) each()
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
