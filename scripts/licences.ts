import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export const NOTICES = 'THIRD-PARTY-NOTICES.txt'

/** The name, version and licence of the package in each directory. */
export function licenceTexts(dirs: readonly string[]): string {
  const sections = dirs.toSorted().map((dir) => {
    const { name, version, license } = JSON.parse(
      readFileSync(join(dir, 'package.json'), 'utf8'),
    ) as { name: string; version: string; license?: string }
    const file = readdirSync(dir).find((each) => /^(licen[cs]e|copying)\b/i.test(each))
    const text =
      file === undefined
        ? 'The package comes without a licence text.'
        : readFileSync(join(dir, file), 'utf8').trim()
    return `${name} ${version} (${license ?? 'no licence named'})\n\n${text}\n`
  })
  return sections.join(`\n${'-'.repeat(80)}\n\n`)
}
