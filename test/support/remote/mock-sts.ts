import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { listenForTest } from '../server/listening.ts'

/** The secret key of every access key in the mocks of AWS. */
export const SECRET_KEY = 'made/up+s3cret'
export const SESSION_TOKEN = 'made+up/s3cret/session/token=='

export interface MockSts {
  url: string
  /** The parameters of each request, with the access key and the region of its signature. */
  readonly requests: Record<string, string | undefined>[]
  lifetimeMs: number
  isDenying: boolean
}

/** Issues the access keys ROLE1, ROLE2 and so on until the test ends. At `/container` it has the key CONTAINER. */
export async function mockSts(): Promise<MockSts> {
  const sts: MockSts = { url: '', requests: [], lifetimeMs: 3_600_000, isDenying: false }
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const [, key, region] =
        /Credential=(\w+)\/\d+\/([\w-]+)/.exec(request.headers.authorization ?? '') ?? []
      const parameters = Object.fromEntries(new URLSearchParams(body))
      const count = sts.requests.push({ ...parameters, key, region })
      const keys = {
        SecretAccessKey: SECRET_KEY,
        Expiration: new Date(Date.now() + sts.lifetimeMs).toISOString(),
      }
      if (request.url === '/container') {
        return response.end(
          JSON.stringify({ ...keys, AccessKeyId: 'CONTAINER', Token: SESSION_TOKEN }),
        )
      }
      if (sts.isDenying) {
        const Message = `User: arn:aws:iam::1:user/a is not authorized to perform: sts:AssumeRole with ${SESSION_TOKEN}`
        return response
          .writeHead(403)
          .end(xml({ ErrorResponse: { Error: { Code: 'AccessDenied', Message } } }))
      }
      const { Action: action = '' } = parameters
      const Credentials = { ...keys, AccessKeyId: `ROLE${count}`, SessionToken: SESSION_TOKEN }
      return response.end(xml({ [`${action}Response`]: { [`${action}Result`]: { Credentials } } }))
    })
  })
  sts.url = `http://127.0.0.1:${await listenForTest(server)}`
  return sts
}

type Elements = string | { readonly [name: string]: Elements }

function xml(content: Elements): string {
  if (typeof content === 'string') return content
  return Object.entries(content)
    .map(([name, inner]) => `<${name}>${xml(inner)}</${name}>`)
    .join('')
}
