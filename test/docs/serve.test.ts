import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { BROKER_SETTINGS } from '../../src/server/config/broker-settings.ts'
import { FAILED_ANSWERS } from '../../src/server/interceptors/failed-answers.ts'

const page = (name: string): string =>
  readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8')

describe('the pages on tests', () => {
  it.each([
    ['test-broker.md', 'orders'],
    ['test-broker.md', 'failover'],
    ['reconciliation.md', 'reconciliation'],
  ])('%s shows the example %s, which runs beside this test', (name, example) => {
    const code = readFileSync(new URL(`${example}.example.test.ts`, import.meta.url), 'utf8')
    expect(page(name)).toContain(code.replace("'../../src/server/index.ts'", "'kafkats/server'"))
  })

  it('names every api that can be answered with an error', () => {
    const text = page('test-broker.md').split('Error responses are available')[1] ?? ''
    for (const api of Object.keys(FAILED_ANSWERS)) expect(text).toMatch(new RegExp(`\\b${api}\\b`))
  })
})

it('the pages name every config of the broker', () => {
  const text = page('serve-settings.md') + page('limits.md')
  expect(Object.keys(BROKER_SETTINGS).filter((name) => !text.includes(`\`${name}\``))).toEqual([])
})
