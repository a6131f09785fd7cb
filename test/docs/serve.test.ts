import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { BROKER_SETTINGS } from '../../src/server/config/broker-settings.ts'
import { apiHandlers } from '../../src/server/handlers/index.ts'
import { isFailable } from '../../src/server/interceptors/error-responses/index.ts'
import { served } from '../support/server/served.ts'

const page = (name: string): string =>
  readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8')

describe('the pages on tests', () => {
  it.each([
    ['test-broker.md', 'orders'],
    ['test-broker.md', 'failover'],
    ['schema-registry.md', 'registry'],
    ['reconciliation.md', 'reconciliation'],
  ])('%s shows the example %s, which runs beside this test', (name, example) => {
    const code = readFileSync(new URL(`${example}.example.test.ts`, import.meta.url), 'utf8')
    expect(page(name)).toContain(code.replace("'../../src/server/index.ts'", "'kafkats/server'"))
  })

  it('names every api that cannot be answered with an error', async () => {
    const others = apiHandlers((await served()).services)
      .map(({ api }) => api.name)
      .filter((name) => !isFailable(name) && !name.includes('DelegationToken'))
    expect(page('reference/test-broker.md')).toContain(
      `except ${others.join(', ')}, and those of delegation tokens`,
    )
  })
})

it('the pages name every config of the broker', () => {
  const text = page('serve-settings.md') + page('limits.md')
  expect(Object.keys(BROKER_SETTINGS).filter((name) => !text.includes(`\`${name}\``))).toEqual([])
})
