/** Keeps requests to the servers of tests away from the machine's proxy, which npm, pip and Maven may still need. */
export function skipProxyOnLoopback(): void {
  const { no_proxy: lower, NO_PROXY: upper } = process.env
  process.env['no_proxy'] = [lower || upper || [], '127.0.0.1', 'localhost'].flat().join()
}
