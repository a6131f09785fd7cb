import { served } from './served.ts'

interface Answer {
  id: number
  guid: string
  schema: string
  references: { version: number }[]
  error_code?: number
  message?: string
}

/** An Avro record with the field `id` and these. */
export const avro = (name: string, ...fields: object[]) => ({
  schema: JSON.stringify({
    type: 'record',
    name,
    fields: [{ name: 'id', type: 'long' }, ...fields],
  }),
})
export const optional = (name: string) => ({ name, type: ['null', 'string'], default: null })

/** Sends a request such as `GET /subjects`. Resolves to the response's JSON, in which an error has its `error_code`. */
export function registryAt(url: string | undefined, headers = {}) {
  return async (line: string, body?: object | string) => {
    const [method, path] = line.split(' ')
    const response = await fetch(`${url}${path}`, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      body: typeof body === 'object' ? JSON.stringify(body) : body,
    })
    const json = (await response.json()) as Answer
    if (String(json.error_code ?? 200).slice(0, 3) !== String(response.status))
      throw new Error(`status ${response.status} with ${JSON.stringify(json)}`)
    return json
  }
}

/** A broker with a registry that ends with the test. */
export async function servedRegistry(options = {}) {
  const broker = await served({ schemaRegistry: true, ...options })
  return { broker, ask: registryAt(broker.schemaRegistryUrl) }
}

export const refusal = (code: number) => ({ error_code: code })
