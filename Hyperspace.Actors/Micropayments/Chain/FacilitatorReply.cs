namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>The cause of a failed request to a facilitator.</summary>
internal enum FacilitatorFault
{
    /// <summary>The request succeeded, or its transaction is still pending.</summary>
    None,

    /// <summary>The facilitator is unreachable, or its response is invalid.</summary>
    Unavailable,

    /// <summary>The facilitator does not have the endpoint.</summary>
    NoEndpoint,

    /// <summary>The facilitator's rate limit outlasted the retries.</summary>
    Busy,

    /// <summary>The facilitator rejected the credentials, or requires some.</summary>
    Unauthorized,

    /// <summary>The amount is below the facilitator's minimum.</summary>
    BelowMinimum,

    /// <summary>The facilitator rejected the payment for another reason, which may apply only to its payer.</summary>
    Rejected,
}

/// <summary>A facilitator's answer to a request to verify or settle a payment. The answer is unverified: only the chain shows whether tokens moved.</summary>
/// <param name="Error">Null if the facilitator reported success. Otherwise a sentence that never contains the facilitator's URL or token.</param>
/// <param name="TransactionHash">The reported transaction hash (<c>0x…</c>), if any.</param>
/// <param name="MayHaveSubmitted">False if the facilitator was unreachable, or reported that it sent no transaction.</param>
internal sealed record FacilitatorReply(string? Error, string? TransactionHash, bool MayHaveSubmitted)
{
    public FacilitatorFault Fault { get; init; }

    /// <summary>The wait that a busy facilitator requested, or zero.</summary>
    public TimeSpan RetryAfter { get; init; }
}

/// <summary>A facilitator's terms for one scheme on one chain.</summary>
/// <param name="MinMicro">The minimum payment, or 0 if the facilitator reports none.</param>
/// <param name="ListsEip3009">False if the facilitator lists only other transfer methods. It may accept EIP-3009 nonetheless.</param>
/// <param name="Address">The account (<c>0x…</c>) that submits <c>upto</c> payments, if the facilitator reports one.</param>
internal sealed record FacilitatorTerms(ulong MinMicro, bool ListsEip3009 = true, string? Address = null)
{
    /// <summary>Whether the facilitator lists a minimum without a figure.</summary>
    public bool HasUnknownMinimum { get; init; }
}

/// <summary>The schemes that a facilitator supports on one chain.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Schemes">The terms by x402 scheme.</param>
/// <param name="Failure">The reason that the list could not be read, or null.</param>
internal sealed record FacilitatorSupport(ulong ChainId, IReadOnlyDictionary<string, FacilitatorTerms> Schemes, FacilitatorReply? Failure = null)
{
    /// <summary>Returns the reason that the facilitator cannot be used for a scheme, or null if it can.</summary>
    public string? Check(string scheme) =>
        Failure?.Error ?? (Schemes.ContainsKey(scheme) ? null : $"The facilitator does not support {scheme} on chain {ChainId}.");
}
