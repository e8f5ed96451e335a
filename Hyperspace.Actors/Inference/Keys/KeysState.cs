using System.Collections.Immutable;
using System.Security.Cryptography;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>The inference keys that are not revoked, by ID. An event is a key after a change. This type is immutable and does no I/O.</summary>
internal sealed record KeysState(ImmutableDictionary<string, InferenceKey> Keys)
{
    private static readonly Refusal Revoked = new(
        ErrorCodes.OperationDenied,
        "The inference key was revoked. Create another key with 'hyperspace models key create NAME'."
    );

    public static KeysState Empty { get; } = new(ImmutableDictionary<string, InferenceKey>.Empty);

    /// <summary>Returns the ID of the key whose secret has a hash, or null. Every key is compared, in constant time.</summary>
    public string? FindId(byte[] secretHash) => Keys.LastOrDefault(key => CryptographicOperations.FixedTimeEquals(key.Value.SecretHash.Span, secretHash)).Key;

    /// <summary>Returns the event for a command, or a refusal.</summary>
    public Reply<InferenceKey> Decide(KeyCommand command) =>
        command switch
        {
            KeyCommand.Create create => Create(create.Key),
            KeyCommand.Revoke revoke when FindByName(revoke.Name) is { } key => key with { IsRevoked = true },
            KeyCommand.Revoke revoke => new Refusal(
                ErrorCodes.NotFound,
                $"No inference key is named '{revoke.Name}'. List the keys with 'hyperspace models key list'."
            ),
            KeyCommand.Reserve reserve when Keys.TryGetValue(reserve.KeyId, out var key) => Reserve(key, reserve),
            KeyCommand.Commit commit when Keys.TryGetValue(commit.KeyId, out var key) => Commit(key, commit),
            _ => Revoked,
        };

    /// <summary>Returns whether an event changes anything that is persisted. The requests to a free model never do.</summary>
    public bool MustPersist(InferenceKey key) => key.IsRevoked || Keys.GetValueOrDefault(key.Id)?.UsedMicro != key.UsedMicro;

    /// <summary>Returns the state after an event.</summary>
    public KeysState Apply(InferenceKey key) => new(key.IsRevoked ? Keys.Remove(key.Id) : Keys.SetItem(key.Id, key));

    private InferenceKey? FindByName(string name) => Keys.Values.FirstOrDefault(key => key.Name == name);

    private Reply<InferenceKey> Create(InferenceKey key) =>
        key.Name.Length is 0 or > KeyLimits.MaxNameLength || !char.IsAsciiLetterOrDigit(key.Name[0]) || !key.Name.All(IsNameCharacter)
            ? new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid key name: expected 1 to {KeyLimits.MaxNameLength} ASCII letters, digits, '.', '_' or '-', starting with a letter or digit."
            )
        : FindByName(key.Name) is not null
            ? new Refusal(ErrorCodes.Conflict, $"An inference key named '{key.Name}' already exists. Choose another name, or revoke that key first.")
        : Keys.Count >= KeyLimits.MaxKeys
            ? new Refusal(ErrorCodes.TooLarge, $"This peer has the maximum of {KeyLimits.MaxKeys} inference keys. Revoke a key first.")
        : key;

    private static bool IsNameCharacter(char c) => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-';

    private static Reply<InferenceKey> Reserve(InferenceKey key, KeyCommand.Reserve reserve)
    {
        var (reserved, total) = (key.Reservations.GetValueOrDefault(reserve.RequestId), reserve.Total.MicroUnits);
        if (total <= reserved)
        {
            return key;
        }

        var remaining = key.Limit.MicroUnits - key.UsedMicro;
        if (total - reserved > remaining)
        {
            return new Refusal(
                ErrorCodes.BudgetExceeded,
                $"The inference key '{key.Name}' has {Amount.MicroUsdc(remaining)} left of its limit of {key.Limit}, and the request must reserve "
                    + $"{Amount.MicroUsdc(total - reserved)}{(reserved > 0 ? " more" : "")}. That amount was not charged. "
                    + "Lower max_tokens, or create a key with a higher limit: 'hyperspace models key create NAME --limit USDC'."
            );
        }

        return reserved == 0 && key.Reservations.Count >= KeyLimits.MaxReservations
            ? new Refusal(
                ErrorCodes.RateLimited,
                $"The inference key '{key.Name}' has the maximum of {KeyLimits.MaxReservations} requests in flight. Nothing was paid. Retry later."
            )
            : key with
            {
                UsedMicro = key.UsedMicro + (total - reserved),
                Reservations = key.Reservations.SetItem(reserve.RequestId, total),
            };
    }

    // A cost can exceed the reservation only after a restart, which has already counted the earlier reservation as spent.
    private static InferenceKey Commit(InferenceKey key, KeyCommand.Commit commit)
    {
        var reserved = key.Reservations.GetValueOrDefault(commit.RequestId);
        var unused = reserved - Math.Min(reserved, commit.Cost.MicroUnits);
        return key with { UsedMicro = key.UsedMicro - unused, Reservations = key.Reservations.Remove(commit.RequestId) };
    }
}
