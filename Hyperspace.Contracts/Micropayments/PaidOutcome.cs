namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// The result of a paid call. The result is written to the payments journal together with the event that completes the call. It is retained for a limited time,
/// in case the payer did not receive the response.
/// </summary>
/// <param name="Caller">The payer: a peer ID, or a payer's address and currency.</param>
/// <param name="RequestId">The payer's ID for the call or its payment.</param>
/// <param name="Content">The serialized result, in a format defined by the component that reads it.</param>
public sealed record PaidOutcome(string Caller, string RequestId, byte[] Content);
