import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { BROKER_SETTINGS } from '../../src/server/config/broker-settings.ts'
import { FAILED_ANSWERS } from '../../src/server/interceptors/failed-answers.ts'

const page = (name: string): string =>
  readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8')

describe('docs/test-broker.md', () => {
  it('shows the example that runs beside this test', () => {
    const example = readFileSync(new URL('orders.example.test.ts', import.meta.url), 'utf8')
    const shown = /```ts\n([\s\S]*?)```/.exec(page('test-broker.md'))?.[1]
    expect(shown).toBe(example.replace("'../../src/server/index.ts'", "'kafkats/server'"))
  })

  it('names every api that can be answered with an error', () => {
    const text = page('test-broker.md').split('Error answers are available')[1] ?? ''
    for (const api of Object.keys(FAILED_ANSWERS)) expect(text).toMatch(new RegExp(`\\b${api}\\b`))
  })
})

it('the pages name every config of the broker', () => {
  const text = page('serve-settings.md') + page('limits.md')
  expect(Object.keys(BROKER_SETTINGS).filter((name) => !text.includes(`\`${name}\``))).toEqual([])
})
