namespace Hyperspace.Actors.Tools.Common;

/// <summary>The caller and request id that identify an incoming tool call. Repeating a call with the same key returns the same outcome.</summary>
/// <param name="Caller">The caller's peer id, or the payer's address.</param>
/// <param name="RequestId">The id that the caller assigned to the call or to its payment.</param>
internal readonly record struct CallKey(string Caller, string RequestId);
