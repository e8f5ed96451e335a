// Decrypts a keystore with ox, and encrypts its key again with scrypt and with PBKDF2. Usage: node keystore.mjs KEYSTORE_JSON PASSWORD
import * as Keystore from 'ox/Keystore'

const [keystore, password] = [JSON.parse(process.argv[2]), process.argv[3]]
const key = Keystore.decrypt(keystore, Keystore.toKey(keystore, { password }))
const keystores = [Keystore.scrypt({ password, n: 1024 }), Keystore.pbkdf2({ password, iterations: 1000 })].map((kdf) => Keystore.encrypt(key, ...kdf))
console.log(JSON.stringify({ key, keystores }))
