#!/usr/bin/env bash
# json-schema-to-zod 2.8.1 (npm) applies patternProperties to properties whose names match no pattern.
# Expected: A tool's JSON Schema and the Zod schema generated from it accept the same arguments.
# Actual: If a schema has only "patternProperties", every value must match the pattern schemas, regardless of its name.
# Source: parseObject generates z.record(z.string(), …) for all names. JSON Schema 2020-12, section 10.3.2.2, applies
#   each schema only to matching names.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts json-schema-to-zod@2.8.1 zod@3.25.76 ajv@8.17.1
cat > try.mjs <<'JS'
import Ajv from 'ajv';
import { jsonSchemaToZod } from 'json-schema-to-zod';
import { z } from 'zod';
const schema = { type: 'object', patternProperties: { '^max': { type: 'number' } } };
const made = new Function('z', `return ${jsonSchemaToZod(schema)}`)(z);
for (const value of [{ maxPrice: 5 }, { maxPrice: 5, query: 'tea' }]) console.log(JSON.stringify(value), 'ajv', new Ajv().validate(schema, value), 'zod', made.safeParse(value).success);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"maxPrice":5} ajv true zod true
{"maxPrice":5,"query":"tea"} ajv true zod false
SEEN
