namespace Hyperspace.Actors.Tools.Common;

/// <summary>What a served call is known by: repeated, it gets the same outcome.</summary>
/// <param name="Caller">Who asks: a peer id, or a payer's address.</param>
/// <param name="RequestId">The caller's name for the call, or for its payment.</param>
internal readonly record struct CallKey(string Caller, string RequestId);
