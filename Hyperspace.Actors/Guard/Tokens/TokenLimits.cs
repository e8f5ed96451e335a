namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>The limits of scoped tokens.</summary>
internal static class TokenLimits
{
    /// <summary>The maximum number of tokens, including dashboard sessions and links. Revoked and expired tokens do not count.</summary>
    public const int MaxTokens = 20_000;

    /// <summary>The maximum length of a token's name.</summary>
    public const int MaxNameLength = 64;

    /// <summary>The maximum number of paid requests that one token can have in flight. Each holds a reservation in memory.</summary>
    public const int MaxReservations = 1024;

    /// <summary>The percentage by which the estimates of running model requests can pass a limit. Requests without an output limit are then stopped.</summary>
    public const int MaxOverrunPercent = 25;
}
