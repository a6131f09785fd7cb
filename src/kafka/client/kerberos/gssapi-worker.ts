/**
 * The child process that computes the messages of SASL's GSSAPI mechanism (RFC 4752) with the
 * package `kerberos`. `gssapi-process.ts` starts it, and says why it is a process.
 */
import { nodeRequire } from '../../../base/platform/packaged-files.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import type { GssapiAnswer, GssapiRequest } from './gssapi-process.ts'

/** The part of the package that a client needs. All messages are in base64. */
interface KerberosPackage {
  readonly GSS_MECH_OID_KRB5: number
  initializeClient(
    service: string,
    options: { readonly principal: string | undefined; readonly mechOID: number },
  ): Promise<SecurityContext>
}

interface SecurityContext {
  readonly contextComplete: boolean
  step(challenge: string): Promise<string | null>
  unwrap(challenge: string): Promise<string>
  wrap(message: string): Promise<string>
}

/** The client's last message chooses no security layer, because Kafka leaves encryption to TLS. */
const NO_SECURITY_LAYER = btoa('\x01\0\0\0')

const [, , packagePath = ''] = process.argv
const contexts = new Map<number, SecurityContext>()

async function answer({ id, service, principal, challenge }: GssapiRequest): Promise<GssapiAnswer> {
  const kerberos = nodeRequire(packagePath) as KerberosPackage
  const context =
    contexts.get(id) ??
    (await kerberos.initializeClient(service, { principal, mechOID: kerberos.GSS_MECH_OID_KRB5 }))
  contexts.delete(id)
  if (context.contextComplete) {
    await context.unwrap(challenge)
    return { id, message: await context.wrap(NO_SECURITY_LAYER), isLast: true }
  }
  const message = (await context.step(challenge)) ?? ''
  contexts.set(id, context)
  return { id, message, isLast: false }
}

process.on('message', (request: GssapiRequest) => {
  void answer(request)
    .catch((error: unknown) => ({ id: request.id, problem: messageOf(error) }))
    .then((result) => process.send?.(result))
})
// An ordinary exit would wait for a thread that is waiting for the KDC.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
