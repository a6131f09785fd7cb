import type { Command } from '@oclif/core'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const COMMANDS = fileURLToPath(new URL('../../src/commands', import.meta.url))

/** Every command by its id, found as the build finds those of its manifest. */
export async function commandClasses(): Promise<Map<string, Command.Class>> {
  const files = readdirSync(COMMANDS, { recursive: true, encoding: 'utf8' })
  const classes = new Map<string, Command.Class>()
  for (const file of files.filter((name) => name.endsWith('.ts')).sort()) {
    const module = (await import(pathToFileURL(join(COMMANDS, file)).href)) as {
      default: Command.Class
    }
    module.default.id = file.replace(/([/\\]index)?\.ts$/, '').replaceAll(/[/\\]/g, ':')
    classes.set(module.default.id, module.default)
  }
  return classes
}
