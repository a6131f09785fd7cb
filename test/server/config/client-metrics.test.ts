import { expect, it } from 'vitest'
import { clientMetricsConfigFault } from '../../../src/server/config/client-metrics-config-table.ts'

it('a pattern has 1024 characters at most', () => {
  const faultOf = (length: number) =>
    clientMetricsConfigFault('s', new Map([['match', 'client_id='.padEnd(length, 'a')]]))
  expect(faultOf(1024)).toBeUndefined()
  expect(faultOf(1025)?.errorMessage).toContain('more than 1024 characters')
})
