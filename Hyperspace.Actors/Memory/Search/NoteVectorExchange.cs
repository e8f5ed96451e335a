using System.Runtime.InteropServices;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Shares the vectors of a circle's note as a record in the note's <see cref="VectorSlot"/>. The record store erases it with the note.</summary>
internal sealed class NoteVectorExchange(RecordExchange records, KeyPair keys, ILoggingAdapter log) : IVectorExchange
{
    private const int FingerprintWidth = 32;

    // The circles whose quota for this peer's vectors is full. Only the store's one worker uses this set.
    private readonly HashSet<Audience> _full = [];

    /// <summary>Connects a store to this exchange. Dispose the result to stop the notifications.</summary>
    public IDisposable Attach(VectorStore store)
    {
        store.Exchange = this;
        return records.Subscribe([EnvelopeTypes.MemoryVectors], (changes, _) =>
        {
            foreach (var record in changes.Added)
            {
                store.OnSupplied(VectorSlot.GetNoteId(record.Slot), record.Author.ToString());
            }

            return Task.CompletedTask;
        });
    }

    /// <inheritdoc/>
    public SharedVectors? Find(string noteId) =>
        TryRead(() => FindNote(noteId) is { } note ? FindRecord(note) : null)?.TryParse(MemoryVectors.Parser) is { } shared ? Decode(shared) : null;

    /// <inheritdoc/>
    public bool IsMissing(string noteId) =>
        TryRead(() => records.FindBySlot(VectorSlot.For(noteId)).Any(record => record.Author == keys.PeerId) ? null : FindPublishable(noteId)) is not null;

    /// <inheritdoc/>
    public async Task PublishAsync(string noteId, SharedVectors vectors)
    {
        if (TryRead(() => FindPublishable(noteId) is { } note ? Sign(note, vectors) : null) is not { } record)
        {
            return;
        }

        var refusal = (await records.PublishAsync(record).ConfigureAwait(false)).Refusal;
        if (refusal?.Code == ErrorCodes.TooLarge && _full.Add(record.Audience))
        {
            log.Warning(
                "This peer's vectors have reached their limit of {0} MiB in a circle, so members embed its further notes.",
                RecordLimits.MaxAuthorBytes >> 20
            );
        }
        else if (refusal is not null)
        {
            log.Debug("Failed to share the vectors of a note. The next start retries: {0}", refusal.Message);
        }
    }

    private static SharedVectors? Decode(MemoryVectors shared)
    {
        var hasFingerprint = shared.Model.Length == Math.Min(FingerprintWidth, shared.Width);
        return hasFingerprint && QuantizedVectors.FromNibbles(shared.Values.Span, shared.Width) is { } vectors
            ? new(new(MemoryMarshal.Cast<byte, sbyte>(shared.Model.Span).ToArray(), shared.Model.Length), vectors)
            : null;
    }

    private SignedEnvelope Sign(SignedEnvelope note, SharedVectors shared)
    {
        var payload = new MemoryVectors
        {
            Model = ByteString.CopyFrom(shared.Model.Truncate(FingerprintWidth).ToBytes()),
            Width = (uint)shared.Vectors.Width,
            Values = ByteString.CopyFrom(shared.Vectors.ToNibbles()),
        };

        // The note's time gives both records the same expiry, whatever the clock shows. Another model's vectors replace the earlier ones.
        var time = FindRecord(note)?.Time.Next(0) ?? note.Time;
        TimeSpan? lifetime = note.ExpiresMs == 0 ? null : TimeSpan.FromMilliseconds((long)(note.ExpiresMs - time.WallMs));
        return SignedEnvelope.Seal(keys, EnvelopeTypes.MemoryVectors, payload.ToByteArray(), time, lifetime, note.Audience, VectorSlot.For(note.Id));
    }

    private SignedEnvelope? FindNote(string id) => records.Find(id) is { Type: EnvelopeTypes.Memory } note ? note : null;

    private SignedEnvelope? FindPublishable(string noteId) =>
        FindNote(noteId) is { Audience: { CircleId: not null } circle } note && records.CanWrite(circle) && !_full.Contains(circle) ? note : null;

    // False vectors could hide or promote a note, so only its author's count.
    private SignedEnvelope? FindRecord(SignedEnvelope note) =>
        records
            .FindBySlot(VectorSlot.For(note.Id))
            .FirstOrDefault(record => record.Type == EnvelopeTypes.MemoryVectors && record.Author == note.Author && record.Audience == note.Audience);

    private SignedEnvelope? TryRead(Func<SignedEnvelope?> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            log.Debug("Failed to read the shared vectors of a note, so each member may embed it: {0}", e.Message);
            return null;
        }
    }
}
