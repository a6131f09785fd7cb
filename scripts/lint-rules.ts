/** The project's own lint rules, as a plugin for oxlint.config.ts. Each forbids the syntax that an ESLint selector matches. */

interface RuleContext {
  report(problem: { node: unknown; message: string }): void
}

function forbid(selector: string, message: string): object {
  return {
    create: (context: RuleContext) => ({
      [selector]: (node: unknown) => context.report({ node, message }),
    }),
  }
}

// These match the first argument of an allocation. Typed arrays of a constant size are tables, which Node's functions do not get.
const SAFE_SIZE = '[arguments.0.value=0], [arguments.0.value>64]'
const MEMORY = '[arguments.0.callee.name=/ArrayBuffer$/], [arguments.0.property.name="buffer"]'
const CONSTANT = '[arguments.0.name=/^[A-Z_]+$/], [arguments.0.left.name=/^[A-Z_]+$/]'

export default {
  meta: { name: 'kafkats' },
  rules: {
    'no-exported-variable': forbid(
      'ExportNamedDeclaration > VariableDeclaration[kind!="const"]',
      'The chunks of the command line import by value, so they would miss a change.',
    ),
    'no-array-in-heap': forbid(
      [
        `CallExpression[callee.object.name="Buffer"][callee.property.name=/^(alloc|allocUnsafeSlow)$/]:not(${SAFE_SIZE})`,
        'CallExpression[callee.object.name="Buffer"][callee.property.name="of"]',
        `NewExpression[callee.name="Uint8Array"][arguments.length=1]:not(${SAFE_SIZE}, ${MEMORY}, ${CONSTANT})`,
      ].join(', '),
      'Node can abort on a small array in the heap of V8. Use base/platform/allocation.ts or lastingCopy, and give a view its offset.',
    ),
  },
}
