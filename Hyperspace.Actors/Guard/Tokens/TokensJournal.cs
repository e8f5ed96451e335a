using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>Declares the journal format of the scoped tokens (<c>tokens_journal.proto</c>).</summary>
public static class TokensJournal
{
    private static readonly RecordMapper Mapper = new RecordMapper().Except<ScopedToken>(
        nameof(ScopedToken.Limit),
        nameof(ScopedToken.Reservations),
        nameof(ScopedToken.Holds)
    );

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("inference-keys", () => Format)] };

    internal static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<ScopedToken, Journal.TokenRecord>("inference-key:1", ToMessage, ToToken)
            .Map<TokensState, Journal.TokenRecords>(
                "inference-keys:1",
                state => new() { Tokens = { state.Tokens.Values.Concat(state.Ended).Where(token => token.IsPersistent).Select(ToMessage) } },
                message => message.Tokens.Select(ToToken).Aggregate(TokensState.Empty, (state, token) => state.Apply(token))
            );

    private static Journal.TokenRecord ToMessage(ScopedToken token) => Mapper.Write(token, new Journal.TokenRecord { LimitMicro = token.Limit.MicroUnits });

    private static ScopedToken ToToken(Journal.TokenRecord message) => Mapper.Read<ScopedToken>(message) with { Limit = Amount.MicroUsdc(message.LimitMicro) };
}
