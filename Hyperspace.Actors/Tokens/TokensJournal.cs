using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tokens;

/// <summary>Declares the journal format of the scoped tokens (<c>tokens_journal.proto</c>).</summary>
public static class TokensJournal
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("inference-keys", () => Format)] };

    internal static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<ScopedToken, Journal.TokenRecord>("inference-key:1", ToMessage, ToToken)
            .Map<TokensState, Journal.TokenRecords>(
                "inference-keys:1",
                state => new() { Tokens = { state.Tokens.Values.Where(token => token.IsPersistent).Select(ToMessage) } },
                message => message.Tokens.Select(ToToken).Aggregate(TokensState.Empty, (state, token) => state.Apply(token))
            );

    private static Journal.TokenRecord ToMessage(ScopedToken token) =>
        new()
        {
            Name = token.Name,
            SecretHash = token.SecretHash,
            LimitMicro = token.Limit.MicroUnits,
            UsedMicro = token.UsedMicro,
            CreatedMs = token.CreatedAt.ToUnixTimeMilliseconds(),
            Revoked = token.IsRevoked,
            Scope = (int)token.Scope,
            Audience = token.Audience?.Value ?? "",
            ExpiresMs = token.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0,
        };

    private static ScopedToken ToToken(Journal.TokenRecord message) =>
        new(message.Name, Amount.MicroUsdc(message.LimitMicro), DateTimeOffset.FromUnixTimeMilliseconds(message.CreatedMs))
        {
            SecretHash = message.SecretHash,
            UsedMicro = message.UsedMicro,
            IsRevoked = message.Revoked,
            Scope = (TokenScope)message.Scope,
            Audience = message.Audience.Length > 0 ? new Audience(message.Audience) : null,
            ExpiresAt = message.ExpiresMs > 0 ? DateTimeOffset.FromUnixTimeMilliseconds(message.ExpiresMs) : null,
        };
}
