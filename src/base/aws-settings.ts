import { getProfileName, parseKnownFiles } from '@smithy/core/config'
import { NodeHttpHandler } from '@smithy/node-http-handler'
import type { IncomingMessage } from 'node:http'
import { pemBlocks, pemText } from './text/pem.ts'
import { readTextFile } from './text/text-file.ts'
import { HttpRoutes } from './platform/http-routes.ts'
import { systemAuthorities } from './platform/system-authorities.ts'
import { systemErrorReason } from './platform/system-errors.ts'

const CONNECT_TIMEOUT_MS = 10_000
export const IDLE_TIMEOUT_MS = 30_000

export interface AwsSettings {
  /** The profile's entries in the files of `~/.aws`. */
  readonly profile: Readonly<Record<string, string | undefined>>
  readonly regionOfEnvironment: string | undefined
  /** It uses the user's proxy and authorities. */
  readonly requestHandler: NodeHttpHandler
}

/**
 * Reads those settings of the AWS command line which the SDK does not follow by itself. It adds a variable to the environment, so
 * the library may call it only in a worker thread, which has its own copy.
 */
export async function awsSettings(
  onNote: (text: string) => void,
  profileName = getProfileName({}),
): Promise<AwsSettings> {
  const { env } = process
  // The warning is about releases of the SDK that kafkats does not use.
  env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true'
  const profile = (await parseKnownFiles({}))[profileName] ?? {}
  const bundle = env['AWS_CA_BUNDLE'] || profile['ca_bundle'] || env['REQUESTS_CA_BUNDLE']
  const authorities = (): Buffer =>
    Buffer.concat([Buffer.from(bundle ? certificatesIn(bundle, onNote) : ''), systemAuthorities()])
  return {
    profile,
    regionOfEnvironment: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || undefined,
    requestHandler: new RoutedHandler(new HttpRoutes({ authorities })),
  }
}

function certificatesIn(bundle: string, onNote: (text: string) => void): string {
  let reason = 'it holds no certificate in PEM'
  try {
    const blocks = pemBlocks(readTextFile(bundle)).filter(({ label }) =>
      label.endsWith('CERTIFICATE'),
    )
    if (blocks.length > 0) return pemText(blocks)
  } catch (error) {
    reason = systemErrorReason(error)
  }
  onNote(`the CA bundle ${bundle} is ignored: ${reason}`)
  return ''
}

/** The SDK's handler has one agent for all servers, and `no_proxy` may name only some of them. */
class RoutedHandler extends NodeHttpHandler {
  readonly #routes: HttpRoutes

  constructor(routes: HttpRoutes) {
    super()
    this.#routes = routes
  }

  override handle(
    ...call: Parameters<NodeHttpHandler['handle']>
  ): ReturnType<NodeHttpHandler['handle']> {
    const [{ protocol, hostname, port = '' }] = call
    const timeouts = { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: IDLE_TIMEOUT_MS }
    return this.#routes.send({
      url: new URL(`${protocol}//${hostname}:${port}`),
      send: (agent) =>
        new NodeHttpHandler({ ...timeouts, httpAgent: agent, httpsAgent: agent }).handle(...call),
      messageOf: ({ response }) => response.body as IncomingMessage,
    })
  }
}
