/**
 * The file that a worker thread runs. From the sources it is the TypeScript file of that name: a thread has no loader for
 * it, whatever the process was started with.
 *
 * @param built `new URL('./NAME.js', import.meta.url)`, as the build has it
 */
export function workerEntry(built: URL): URL {
  if (!import.meta.url.endsWith('.ts')) return built
  const loader = import.meta.resolve('tsx/esm/api')
  const source = built.href.replace(/\.js$/, '.ts')
  const code = `import { register } from '${loader}'; register(); await import('${source}')`
  return new URL(`data:text/javascript,${encodeURIComponent(code)}`)
}
