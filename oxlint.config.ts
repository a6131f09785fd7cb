import { defineConfig } from 'oxlint'

export default defineConfig({
  options: { typeAware: true },
  plugins: ['typescript'],
  jsPlugins: ['./scripts/lint-rules.ts'],
  ignorePatterns: ['fixtures', '**/*.{js,cjs,mjs,cts}'],
  categories: { correctness: 'error' },
  rules: {
    // An un-awaited write or sync is lost data, and a switch that lacks a case skips a decision.
    'typescript/no-floating-promises': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/switch-exhaustiveness-check': [
      'error',
      { considerDefaultExhaustiveForUnions: true },
    ],

    'no-array-constructor': 'error',
    'no-unused-vars': ['error', { argsIgnorePattern: '^_' }],
    'no-var': 'error',
    'prefer-const': 'error',
    'prefer-rest-params': 'error',
    'prefer-spread': 'error',
    'typescript/ban-ts-comment': 'error',
    'typescript/consistent-type-imports': 'error',
    'typescript/no-empty-object-type': 'error',
    'typescript/no-explicit-any': 'error',
    'typescript/no-namespace': 'error',
    'typescript/no-non-null-assertion': 'error',
    'typescript/no-require-imports': 'error',
    'typescript/no-unnecessary-type-assertion': 'error',
    'typescript/no-unnecessary-type-constraint': 'error',
    'typescript/no-unsafe-argument': 'error',
    'typescript/no-unsafe-assignment': 'error',
    'typescript/no-unsafe-call': 'error',
    'typescript/no-unsafe-enum-comparison': 'error',
    'typescript/no-unsafe-function-type': 'error',
    'typescript/no-unsafe-member-access': 'error',
    'typescript/no-unsafe-return': 'error',
    'typescript/only-throw-error': 'error',
    'typescript/prefer-promise-reject-errors': 'error',
    'typescript/require-await': 'error',
    'typescript/restrict-plus-operands': 'error',
    'typescript/restrict-template-expressions': [
      'error',
      { allowNumber: true, allowBoolean: true },
    ],

    // These rules of the category `correctness` report only code that is meant as it stands, such as sorted strings.
    'no-cond-assign': 'off',
    'no-control-regex': 'off',
    'no-setter-return': 'off',
    'no-unsafe-optional-chaining': 'off',
    'no-unused-private-class-members': 'off',
    'typescript/no-meaningless-void-operator': 'off',
    'typescript/no-misused-spread': 'off',
    'typescript/no-useless-default-assignment': 'off',
    'typescript/require-array-sort-compare': 'off',
  },
  overrides: [
    {
      // A broker must not depend on what a test's fake timers replace: see src/base/platform/timers.ts.
      files: ['src/{base/collections,base/concurrency,kafka/client,server,storage}/**'],
      env: { node: true },
      rules: {
        'no-restricted-globals': [
          'error',
          ...['setTimeout', 'setInterval', 'setImmediate', 'clearTimeout', 'clearInterval'],
          ...['queueMicrotask', 'performance'],
        ],
        'no-restricted-imports': ['error', 'node:timers', 'node:timers/promises'],
      },
    },
    {
      // The engine is given the broker's clock. Used alone, it goes by `Date`.
      files: ['src/server/**'],
      rules: { 'no-restricted-properties': ['error', { object: 'Date', property: 'now' }] },
    },
    {
      files: ['src/**'],
      rules: {
        'typescript/explicit-module-boundary-types': 'error',
        'kafkats/no-exported-variable': 'error',
        'kafkats/no-array-in-heap': 'error',
      },
    },
    {
      // The first makes the safe buffers. The second keeps very many small arrays, and only reads their bytes one by one.
      files: [
        'src/base/platform/allocation.ts',
        'src/kafka/internal-topics/groups/commit-cache.ts',
      ],
      rules: { 'kafkats/no-array-in-heap': 'off' },
    },
  ],
})
