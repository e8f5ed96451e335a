using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>Creates, authenticates and revokes scoped tokens, and enforces their spending limits. Only the hash of a secret is stored.</summary>
public sealed class ScopedTokens(IReadOnlyActorRegistry registry, TimeProvider time)
{
    /// <summary>The prefix of every secret. Secret scanners, including this peer's redaction, recognize <c>sk-</c>.</summary>
    public const string Prefix = "sk-hs-";

    private const int SecretHexDigits = 48;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    // Timers pause while the machine sleeps, so a long wait could miss the expiry.
    private static readonly TimeSpan MaxExpiryWait = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource _recovered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile TokensState _state = TokensState.Empty;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TaskCompletionSource _updated = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Whether the tokens have been read from the journal. Until then, the synchronous methods find no token.</summary>
    public bool HasRecovered => _recovered.Task.IsCompleted;

    /// <summary>A task that completes when any token or its spending changes.</summary>
    internal Task NextUpdate => Volatile.Read(ref _updated).Task;

    /// <summary>Returns the token that has a secret, or null if the secret is unknown, expired or revoked. The method reads only memory.</summary>
    public ScopedToken? Authenticate(string secret) => AuthenticateHash(Hash(secret));

    /// <summary>Returns the valid token whose secret has a <see cref="Hash"/>, or null.</summary>
    internal ScopedToken? AuthenticateHash(byte[] hash)
    {
        if (Find(ScopedToken.GetId(hash)) is not { } token)
        {
            return null;
        }

        return CryptographicOperations.FixedTimeEquals(token.SecretHash.Span, hash) ? token : null;
    }

    /// <summary>Returns the token that has an ID, or null if it is unknown, expired or revoked.</summary>
    public ScopedToken? Find(string id) => _state.Tokens.GetValueOrDefault(id) is { } token && !token.IsExpired(time.GetUtcNow()) ? token : null;

    /// <summary>Waits for the recovery of the tokens, and calls <see cref="Authenticate"/>.</summary>
    /// <exception cref="TimeoutException">The tokens could not be recovered from the journal.</exception>
    public async Task<ScopedToken?> AuthenticateAsync(string secret)
    {
        await GetStateAsync().ConfigureAwait(false);
        return Authenticate(secret);
    }

    /// <summary>Waits for the recovery of the tokens, and calls <see cref="Find"/>.</summary>
    /// <exception cref="TimeoutException">The tokens could not be recovered from the journal.</exception>
    public async Task<ScopedToken?> FindAsync(string id)
    {
        await GetStateAsync().ConfigureAwait(false);
        return Find(id);
    }

    /// <summary>Lists the valid tokens, ordered by name.</summary>
    /// <exception cref="TimeoutException">The tokens could not be recovered from the journal.</exception>
    public async Task<IReadOnlyList<ScopedToken>> ListAsync()
    {
        var state = await GetStateAsync().ConfigureAwait(false);
        return SortValid(state.Tokens.Values);
    }

    /// <summary>Lists the valid tokens that have any of the task types, ordered by name.</summary>
    /// <exception cref="TimeoutException">The tokens could not be recovered from the journal.</exception>
    public async Task<IReadOnlyList<ScopedToken>> ListAsync(IEnumerable<string> taskTypes) =>
        SortValid((await GetStateAsync().ConfigureAwait(false)).FindByTaskTypes(taskTypes));

    /// <summary>Returns the valid token that has a name, or null.</summary>
    /// <exception cref="TimeoutException">The tokens could not be recovered from the journal.</exception>
    public async Task<ScopedToken?> FindByNameAsync(string name) =>
        (await GetStateAsync().ConfigureAwait(false)).FindByName(name) is { } token ? Find(token.Id) : null;

    /// <summary>Returns the sum of the valid tokens' remaining limits, in USDC.</summary>
    /// <exception cref="TimeoutException">The tokens could not be recovered from the journal.</exception>
    public async Task<decimal> SumRemainingAsync() => (await GetStateAsync().ConfigureAwait(false)).SumRemaining(time.GetUtcNow());

    /// <summary>Calls <paramref name="onEnded"/> when a token is revoked, expires or moves. Cancellation ends the task without an exception.</summary>
    public async Task WatchAsync(ScopedToken token, Action onEnded, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var changed = Volatile.Read(ref _changed).Task;
            var current = _state.Tokens.GetValueOrDefault(token.Id);
            var remaining = (current?.ExpiresAt - time.GetUtcNow()) ?? MaxExpiryWait;
            if (remaining <= TimeSpan.Zero || current is null || current.Audience != token.Audience)
            {
                onEnded();
                return;
            }

            var wait = remaining < MaxExpiryWait ? remaining : MaxExpiryWait;
            await changed.WaitAsync(wait, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Creates a token. Returns the token or a refusal, and the secret, which cannot be read again.</summary>
    public async Task<(Reply<ScopedToken> Token, string Secret)> CreateAsync(
        string name,
        TokenScope scope,
        TimeSpan lifetime,
        Amount? limit = null,
        Audience? audience = null,
        TokenGrant? grant = null,
        bool isRemote = false
    )
    {
        var secret = Prefix + RandomNumberGenerator.GetHexString(SecretHexDigits, lowercase: true);
        var now = time.GetUtcNow();
        var token = new ScopedToken(name, limit ?? Amount.MicroUsdc(0), now)
        {
            SecretHash = ByteString.CopyFrom(Hash(secret)),
            Scope = scope,
            Reach = isRemote ? TokenReach.Remote : TokenReach.Local,
            Audience = audience,
            Grant = grant,
            ExpiresAt = now + lifetime,
        };
        var created = await AskAsync<ScopedToken>(registry, new ScopedTokenCommand.Create(token)).ConfigureAwait(false);
        return (created, secret);
    }

    /// <summary>Changes a token's total limit, audience and lifetime from now. A null value stays unchanged. The secret and the spending stay.</summary>
    public Task<Reply<ScopedToken>> UpdateAsync(string name, Amount? limit, TimeSpan? lifetime, Audience? audience = null)
    {
        var now = time.GetUtcNow();
        return AskAsync<ScopedToken>(registry, new ScopedTokenCommand.Update(name, now, limit, now + lifetime, audience));
    }

    /// <summary>Revokes and deletes a token. Of several concurrent calls, only one succeeds.</summary>
    public Task<Reply<ScopedToken>> RevokeAsync(string name) => AskAsync<ScopedToken>(registry, new ScopedTokenCommand.Revoke(name));

    /// <summary>Returns a warning if a new token looks like a replacement but does not continue its predecessor's keys, or else null.</summary>
    public string? FindSuccessionWarning(ScopedToken token) => new TokenSuccession(_state, token).FindWarning();

    /// <summary>Raises a request's reservation to <paramref name="total"/>. Returns a refusal if the token is revoked or its limit is too low.</summary>
    public Task<Refusal?> ReserveAsync(string tokenId, string requestId, Amount total) => ReserveAsync(registry, new(tokenId, requestId, total));

    /// <summary>Replaces a request's reservation with its cost, which may be zero. A reservation that is never committed counts as spent.</summary>
    /// <remarks>If vouchers were signed, pass their channel. The whole reservation counts if that payee might still claim them.</remarks>
    public void Commit(string tokenId, string requestId, Amount cost, ChannelKey? channel = null, bool isBilled = false) =>
        registry.Get<ActorKeys.Tokens>().Tell(new ScopedTokenCommand.Commit(tokenId, requestId, cost, channel) { IsBilled = isBilled }, ActorRefs.Nobody);

    /// <summary>Reserves part of a token's limit from any of the peer's processes. Returns a refusal, or null on success.</summary>
    internal static async Task<Refusal?> ReserveAsync(IReadOnlyActorRegistry actors, ScopedTokenCommand.Reserve reserve)
    {
        if (!reserve.Total.IsZero && actors.TryGet<ActorKeys.Quotas>(out var quotas))
        {
            var usage = await quotas
                .AskEntityAsync<QuotaUsage>(new QuotaCommands.Get(), Timeout, static (_, _) => TokensActor.JournalFailed)
                .ConfigureAwait(false);
            reserve = reserve with { PeerSpentMicro = usage.Value?.Spending.Used ?? 0 };
        }

        return (await AskAsync<LimitReserved>(actors, reserve).ConfigureAwait(false)).Refusal;
    }

    internal void Publish(TokensState state, bool mayEnd)
    {
        _state = state;
        _recovered.TrySetResult();
        Interlocked.Exchange(ref _updated, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        if (mayEnd)
        {
            Interlocked.Exchange(ref _changed, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        }
    }

    // A secret has 192 random bits, so a fast hash without a salt is enough.
    internal static byte[] Hash(string secret) => SHA256.HashData(Encoding.UTF8.GetBytes(secret));

    private List<ScopedToken> SortValid(IEnumerable<ScopedToken> tokens)
    {
        var now = time.GetUtcNow();
        return [.. tokens.Where(token => !token.IsExpired(now)).OrderBy(token => token.Name, StringComparer.Ordinal)];
    }

    private async ValueTask<TokensState> GetStateAsync()
    {
        await _recovered.Task.WaitAsync(Timeout, time).ConfigureAwait(false);
        return _state;
    }

    private static Task<Reply<T>> AskAsync<T>(IReadOnlyActorRegistry actors, ScopedTokenCommand command)
        where T : class => actors.Get<ActorKeys.Tokens>().AskEntityAsync<T>(command, Timeout, static (_, _) => TokensActor.JournalFailed);
}
