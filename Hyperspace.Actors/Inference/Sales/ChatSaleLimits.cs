namespace Hyperspace.Actors.Inference.Sales;

/// <summary>The limits on chat completions that are sold over HTTP 402.</summary>
internal static class ChatSaleLimits
{
    /// <summary>The output limit of a request that sets none. The client authorizes its cost, and x402 clients refuse more than 1 USDC by default.</summary>
    public const int DefaultMaxTokens = 4096;

    /// <summary>The maximum duration of a response. It is shorter than the default lifetime of a permit.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(25);

    /// <summary>The time after a response's deadline at which a client that has stopped reading is disconnected, so that its permit can be settled.</summary>
    public static readonly TimeSpan DisconnectDelay = TimeSpan.FromSeconds(10);
}
