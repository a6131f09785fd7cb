import { lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Every file and directory below, and the directory itself: kind, mode, time of the last change, inode and bytes. */
export function folderState(dir: string): ReadonlyMap<string, string> {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()
  return new Map(
    ['.', ...names].map((name) => {
      const path = join(dir, name)
      const stat = lstatSync(path)
      const bytes = stat.isFile() ? readFileSync(path).toString('base64') : ''
      return [name, `${stat.mode} ${stat.mtimeMs} ${stat.ino} ${bytes}`]
    }),
  )
}
