using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tokens;

/// <summary>A command for <see cref="TokensActor"/>. The reply is the changed <see cref="ScopedToken"/> or a refusal.</summary>
internal abstract record ScopedTokenCommand
{
    /// <summary>Adds a token.</summary>
    public sealed record Create(ScopedToken Token) : ScopedTokenCommand;

    /// <summary>Deletes a token.</summary>
    public sealed record Revoke(string Name) : ScopedTokenCommand;

    /// <inheritdoc cref="ScopedTokens.ReserveAsync"/>
    public sealed record Reserve(string TokenId, string RequestId, Amount Total) : ScopedTokenCommand;

    /// <summary>Replaces a request's reservation with its cost. The command has no reply.</summary>
    public sealed record Commit(string TokenId, string RequestId, Amount Cost) : ScopedTokenCommand;
}
