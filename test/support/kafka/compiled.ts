import { execFile } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { promisify } from 'node:util'
import { jarPath } from './oracle.ts'

/**
 * Compiles programs against the jars of a release, unless that has been done.
 * @param programs files of Java
 * @param classes the directory that gets the classes
 * @returns the class path to start them with
 */
export async function compiledFor(
  release: string,
  programs: readonly string[],
  classes: string,
): Promise<string> {
  const jars = await jarPath(release)
  const path = `${classes}:${jars}`
  if (existsSync(classes)) return path
  mkdirSync(classes)
  const options = ['-nowarn', '-proc:none', '-cp', jars, '-d', classes]
  await promisify(execFile)('javac', [...options, ...programs])
  return path
}
