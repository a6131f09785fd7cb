import { hash } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A larger file, such as a preallocated index, is represented by a hash of its bytes. */
const MAX_KEPT_BYTES = 1024 * 1024

/** Every file and directory below, and the directory itself: kind, mode, time of the last change, inode and bytes. */
export function dirState(dir: string): ReadonlyMap<string, string> {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()
  return new Map(
    ['.', ...names].map((name) => {
      const path = join(dir, name)
      const stat = lstatSync(path)
      const bytes = stat.isFile() ? readFileSync(path) : Buffer.alloc(0)
      const text = bytes.length > MAX_KEPT_BYTES ? hash('sha1', bytes) : bytes.toString('base64')
      return [name, `${stat.mode} ${stat.mtimeMs} ${stat.ino} ${text}`]
    }),
  )
}
