import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { allReports, reportChange, REPORTS } from '../../scripts/api-reports.ts'

test('the public API, the commands and their flags are as api/ has them', () => {
  const reports = allReports()
  const changes = [...new Set([...readdirSync(REPORTS), ...reports.keys()])].flatMap((name) => {
    const path = join(REPORTS, name)
    const checkedIn = existsSync(path) ? readFileSync(path, 'utf8') : ''
    return reportChange(name, checkedIn, reports.get(name) ?? '') ?? []
  })
  if (changes.length > 0) expect.fail(changes.join('\n\n'))
  expect(reports.get('kafkats.api.md')).toContain('export class Log {')
  expect(reports.get('kafkats.api.md')).not.toContain('uncheckedBatches')
  expect(reports.get('commands.txt')).toContain('read --format= takes ndjson\n')
})

test('a change tells what was removed from what was added', () => {
  const before = 'class A {\n    open(): void;\n}\nclass B {\n}\n'
  const now = 'class A {\n}\nclass B {\n    open(): void;\n}\n'
  expect(reportChange('a.md', before, before)).toBeUndefined()
  expect(reportChange('a.md', before, now)).toMatch(
    /\nREMOVED.*\n {2}A: open\(\): void;\nADDED.*\n {2}B: open\(\): void;\n.*npm run generate/,
  )
})
