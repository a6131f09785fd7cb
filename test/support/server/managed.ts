/** Makes a test broker treat configs as managed services do. */
import { onTestFinished, vi } from 'vitest'
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import type { ErrorName } from '../../../src/base/error-codes.ts'
import type { Broker } from '../../../src/server/index.ts'

interface Configured {
  configs?: readonly { readonly name: string; readonly value: string | null }[]
}

const APIS = ['CreateTopics', 'IncrementalAlterConfigs'] as const

function partsOf(body: unknown): Configured[] {
  const { topics, resources } = body as Partial<Record<string, Configured[]>>
  return topics ?? resources ?? []
}

/** Fails each request that has a config whose `name=value` matches. */
export function forbid(
  broker: Broker,
  pattern: RegExp,
  error: ErrorName = 'POLICY_VIOLATION',
  apis: readonly (typeof APIS)[number][] = APIS,
) {
  const hooks = apis.map((api) =>
    broker.intercept(api, ({ body }) =>
      partsOf(body).some(({ configs }) =>
        configs?.some(({ name, value }) => pattern.test(`${name}=${value}`)),
      )
        ? { error }
        : 'pass',
    ),
  )
  return { remove: () => hooks.forEach((hook) => hook.remove()) }
}

/** The broker gets another value in place of a `name=value`, or with null nothing. */
export function rewriteConfigs(values: Readonly<Record<string, string | null>>) {
  const send = Reflect.get(NodeConnection.prototype, 'send')
  const spy = vi.spyOn(NodeConnection.prototype, 'send').mockImplementation(function (
    this: NodeConnection,
    ...request
  ) {
    for (const part of partsOf(request[1])) {
      part.configs &&= part.configs.flatMap((each) => {
        const value = values[`${each.name}=${each.value}`]
        return value === null ? [] : { ...each, value: value ?? each.value }
      })
    }
    return send.apply(this, request)
  })
  onTestFinished(() => spy.mockRestore())
}

export function withoutAlterConfigs(broker: Broker) {
  forbid(broker, /./, 'UNSUPPORTED_VERSION', ['IncrementalAlterConfigs'])
  const lastVersionOf = Reflect.get(NodeConnection.prototype, 'lastVersionOf')
  const spy = vi.spyOn(NodeConnection.prototype, 'lastVersionOf').mockImplementation(function (
    this: NodeConnection,
    key,
  ) {
    return key === INCREMENTAL_ALTER_CONFIGS.request.apiKey
      ? undefined
      : lastVersionOf.call(this, key)
  })
  onTestFinished(() => spy.mockRestore())
}
