// The customers of an invented bicycle shop. Four of its ten conventions are not what a model would guess.
export const queues = ['billing', 'delivery', 'repairs', 'accounts']

const topics = [
  ['billing', 'I was charged twice for my %.', 'My card shows two payments for one %.', 'You took the money for the % two times.'],
  ['billing', 'Please send an invoice for my %.', 'My employer needs an invoice for the %.', 'The invoice for my % has the wrong tax.'],
  ['delivery', 'My % is a week late.', 'The % should have come on Monday. Why is it late?', 'How late will my % be?'],
  ['delivery', 'Where is the tracking number of my %?', 'The tracking page of my % is empty.', 'Tracking says that my % is in Ghent.'],
  ['repairs', 'My % has started to squeak.', 'After a year, the % makes a loud squeak.', 'Can you cure the squeak in my %?'],
  ['accounts', 'Stop the newsletter, I already own a %.', 'Since I bought a %, I get your newsletter daily.', 'I want the newsletter about the %.'],
  // Billing claims damage in transit from the insurer.
  ['billing', 'My % arrived with a dent.', 'The courier dropped my %, and it has a dent.', 'I unpacked the % and found a dent.'],
  // An address belongs to the customer's record.
  ['accounts', 'Please ship my % to my new address.', 'The address on my order of a % is wrong.', 'Can the % go to my office address?'],
  // The workshop supports the app.
  ['repairs', 'I cannot log in to the app for my %.', 'The app of my % rejects my password.', 'The app for the % logs me out.'],
  // A voucher is a balance in an account.
  ['accounts', 'My gift voucher did not pay for the %.', 'Can I use a gift voucher for a %?', 'How much is left on my voucher after the %?'],
]
const products = ['cargo bike', 'tandem', 'folding bike', 'child trailer', 'road bike', 'turbo trainer', 'gravel bike']
const openings = ['', 'Hello. ', 'Good morning. ', 'Quick question: ', 'Hi there! ', 'Sorry! ', 'Urgent: ', 'Dear shop, ', 'Hey. ', 'Help! ', 'Hi. ']

/** Returns the message with a number, and its right queue. */
export function getMessage(number) {
  const [queue, ...texts] = topics[number % topics.length]
  return { queue, text: openings[number % openings.length] + texts[number % texts.length].replace('%', products[number % products.length]) }
}
