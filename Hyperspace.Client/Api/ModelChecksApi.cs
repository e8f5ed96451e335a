using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>
/// Checks that sellers serve the chat model that they advertise. Sends 8 generated prompts to each seller and to a trusted reference seller, and compares
/// the top logprobs of the first token. The requests are paid, within the daily limit. If a seller fails, its reputation is halved until it passes a later
/// check.
/// </summary>
/// <param name="Name">The model's name.</param>
/// <param name="Seller">The peer ID of the only seller to check. If omitted, up to 8 sellers are checked.</param>
/// <param name="Reference">
/// The peer ID of the reference seller: this peer, a circle member or a trusted peer. Defaults to this peer if it sells the model, and otherwise to the
/// cheapest of those sellers.
/// </param>
[Method("models.check", Allow.Owner, ResultText.Trusted)]
public sealed record ModelsCheck([MaxLength(200)] string Name, [MaxLength(128)] string? Seller = null, [MaxLength(128)] string? Reference = null)
    : IRequest<IReadOnlyList<SellerCheck>>;

/// <summary>The result of checking one seller's model.</summary>
/// <param name="Seller">The seller's peer ID.</param>
/// <param name="Reference">The reference's peer ID, or null if no trusted peer sells the model.</param>
/// <param name="Verdict">The verdict: "passed", "failed" or "inconclusive". An inconclusive check does not count as a pass or a failure.</param>
/// <param name="Gap">
/// The median difference between the seller's and the reference's logprobs, from 0 to 10, or null if too few logprobs were returned. A gap of up to 0.15
/// passes, and 0.4 or more fails.
/// </param>
/// <param name="Cost">The amount paid to the seller and the reference for completed requests, in USDC.</param>
/// <param name="Reason">A sentence that explains the verdict.</param>
public sealed record SellerCheck(string Seller, string? Reference, string Verdict, double? Gap, decimal Cost, string Reason);
