using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>Creates, authenticates and revokes inference keys, and enforces their spending limits. Only the hash of a secret is stored.</summary>
public sealed class InferenceKeys(IReadOnlyActorRegistry registry, TimeProvider time) : IKeyBudgets
{
    /// <summary>The prefix of every secret. Secret scanners, including this peer's redaction, recognize <c>sk-</c>.</summary>
    public const string Prefix = "sk-hs-";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private readonly TaskCompletionSource _recovered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile KeysState _state = KeysState.Empty;

    /// <summary>Returns the ID of the key that has a secret, or null if the secret is unknown or revoked. The method reads only memory.</summary>
    /// <exception cref="TimeoutException">The keys could not be recovered from the journal.</exception>
    public async Task<string?> AuthenticateAsync(string secret) =>
        secret.StartsWith(Prefix, StringComparison.Ordinal) ? (await GetStateAsync().ConfigureAwait(false)).FindId(Hash(secret)) : null;

    /// <summary>Lists the keys, ordered by name.</summary>
    /// <exception cref="TimeoutException">The keys could not be recovered from the journal.</exception>
    public async Task<IReadOnlyList<InferenceKey>> ListAsync() =>
        [.. (await GetStateAsync().ConfigureAwait(false)).Keys.Values.OrderBy(key => key.Name, StringComparer.Ordinal)];

    /// <summary>Creates a key. Returns the key or a refusal, and the secret, which cannot be read again.</summary>
    public async Task<(Reply<InferenceKey> Key, string Secret)> CreateAsync(string name, Amount limit)
    {
        var secret = Prefix + RandomNumberGenerator.GetHexString(48, lowercase: true);
        var key = new InferenceKey(name, limit, time.GetUtcNow()) { SecretHash = ByteString.CopyFrom(Hash(secret)) };
        return (await AskAsync(new KeyCommand.Create(key)).ConfigureAwait(false), secret);
    }

    /// <summary>Revokes and deletes a key. A paid request in flight ends at its next voucher batch.</summary>
    public Task<Reply<InferenceKey>> RevokeAsync(string name) => AskAsync(new KeyCommand.Revoke(name));

    /// <inheritdoc/>
    public async Task<Refusal?> ReserveAsync(string keyId, string requestId, Amount total) =>
        (await AskAsync(new KeyCommand.Reserve(keyId, requestId, total)).ConfigureAwait(false)).Refusal;

    /// <inheritdoc/>
    public void Commit(string keyId, string requestId, Amount cost) =>
        registry.Get<KeysActor>().Tell(new KeyCommand.Commit(keyId, requestId, cost), ActorRefs.Nobody);

    internal void Publish(KeysState state)
    {
        _state = state;
        _recovered.TrySetResult();
    }

    // A secret has 192 random bits, so a fast hash without a salt is enough.
    private static byte[] Hash(string secret) => SHA256.HashData(Encoding.UTF8.GetBytes(secret));

    private async ValueTask<KeysState> GetStateAsync()
    {
        await _recovered.Task.WaitAsync(Timeout, time).ConfigureAwait(false);
        return _state;
    }

    private async Task<Reply<InferenceKey>> AskAsync(KeyCommand command)
    {
        try
        {
            return Reply<InferenceKey>.FromMessage(await registry.Get<KeysActor>().Ask<object>(command, Timeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return KeysActor.JournalFailed;
        }
    }
}
