#!/usr/bin/env bash
# @cloudflare/cabidela 0.2.4 (npm) reports a required object as missing when it is present but empty.
# Expected: {"arguments": {}}, a call to a tool without parameters, satisfies a schema that requires "arguments".
# Actual: An object counts as present only if it has a property listed in its own schema. {"city": "Bern"} is therefore
#   also reported as missing if the schema lists no properties. Ajv 8.17.1 accepts all of these inputs.
# Source: JSON Schema 2020-12 (Validation), section 6.5.3: "required" checks only property names. The README does not
#   list this limitation.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @cloudflare/cabidela@0.2.4 ajv@8.17.1
cat > older-node.mjs <<'JS'
Set.prototype.difference ??= function (other) { return new Set([...this].filter((item) => !other.has(item))); };
Set.prototype.union ??= function (other) { return new Set([...this, ...other]); };
JS
cat > try.mjs <<'JS'
import './older-node.mjs';
import { Cabidela } from '@cloudflare/cabidela';
import Ajv from 'ajv';
const validate = (schema, call) => { try { return new Cabidela(schema).validate(call); } catch (error) { return error.message; } };
for (const [properties, args] of [[{ city: {} }, { city: 'Bern' }], [{ city: {} }, {}], [undefined, { city: 'Bern' }]]) {
  const schema = { type: 'object', properties: { arguments: { type: 'object', ...(properties && { properties }) } }, required: ['arguments'] };
  const call = { arguments: args };
  console.log(JSON.stringify(call), 'Ajv:', new Ajv().validate(schema, call), 'Cabidela:', validate(schema, call));
}
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"arguments":{"city":"Bern"}} Ajv: true Cabidela: true
{"arguments":{}} Ajv: true Cabidela: required properties at '/' are 'arguments'
{"arguments":{"city":"Bern"}} Ajv: true Cabidela: required properties at '/' are 'arguments'
SEEN
