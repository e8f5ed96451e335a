using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>
/// The view of the skills in the record store. Manifests and files are both records, so circles replicate, review and erase them like lessons. Only public
/// skills are fetched on demand. This type is thread-safe, but writes must not overlap.
/// </summary>
internal sealed class SkillLibrary(PeerIdentity identity, RecordStore store, RecordExchange records, IPeerDirectory directory, IRpc rpc)
{
    private const int MaxReplaced = 64;
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(30);

    private StrongBox<List<Skill>> _cached = new();
    private Dictionary<(string Id, Audience Audience), Skill?> _parsed = [];

    /// <summary>This peer's ID.</summary>
    public string Self { get; } = identity.PeerId.ToString();

    /// <summary>All stored versions, including those that await review.</summary>
    public List<Skill> Versions => _cached.Value ??= Load();

    /// <summary>Starts to serve public skills and to follow the store.</summary>
    /// <param name="onChanged">Called after each change of a skill or a circle. It must not block.</param>
    public void Start(Action onChanged)
    {
        rpc.Handle(RpcMethods.SkillsGet, ServeAsync);
        directory.Changed += Invalidate;
        store.Committed += commit =>
        {
            if (commit.Revised.Count > 0 || commit.Added.Concat(commit.Deleted).Any(row => row.Type == EnvelopeTypes.Skill))
            {
                Invalidate();
            }
            else if (commit.Added.Exists(row => row.Type == EnvelopeTypes.SkillFile))
            {
                onChanged();
            }
        };

        void Invalidate()
        {
            _cached = new();
            onChanged();
        }
    }

    /// <summary>Signs and stores a version, unless it equals this peer's current version. Earlier versions beyond the limit are deleted.</summary>
    /// <param name="manifest">The manifest of the files.</param>
    /// <param name="files">The files.</param>
    /// <param name="audience">The recipients.</param>
    /// <param name="replaces">Selects the other authors' versions that the new version replaces.</param>
    public async Task<Skill> AddAsync(SkillManifest manifest, List<SkillFile> files, Audience audience, Func<Skill, bool> replaces)
    {
        var skill = new Skill(manifest, "", Self, audience);
        var known = Versions.Where(old => old.Key == skill.Key && old.Audience == audience).OrderByDescending(old => old.Manifest.Number).ToList();
        var bases = known.FindAll(old => old.Author == Self || replaces(old));
        if (IsUnchanged(manifest, bases))
        {
            skill = bases[0];
        }
        else
        {
            var direct = bases.Select(old => ByteString.CopyFrom(Convert.FromHexString(old.Version)));
            var hashes = direct.Union(bases.SelectMany(old => old.Manifest.Replaces));
            manifest.Replaces.AddRange(hashes.Where(hash => hash.Length == SHA256.HashSizeInBytes).Take(MaxReplaced));
            manifest.Number = (bases.FirstOrDefault()?.Manifest.Number ?? 0) + 1;
            skill = skill with { Version = Skill.GetVersion(Self, manifest.ToByteArray()) };
        }

        await PublishAsync(SignVersion(skill, files, known)).ConfigureAwait(false);
        return Versions.Find(added => added.Version == skill.Version && added.Audience == audience) ?? skill;
    }

    /// <summary>Returns whether the latest base is this peer's own, has the same files, and already replaces the other bases.</summary>
    private bool IsUnchanged(SkillManifest manifest, List<Skill> bases)
    {
        if (bases is not [var latest, .. var older] || latest.Author != Self)
        {
            return false;
        }

        return latest.Manifest.Files.Equals(manifest.Files) && older.All(old => latest.Replaces(old.Version));
    }

    /// <summary>Signs a version's new file parts, its manifest, and tombstones for the records that no retained version uses.</summary>
    private List<SignedEnvelope> SignVersion(Skill skill, List<SkillFile> files, List<Skill> known)
    {
        var audience = skill.Audience;
        var earlier = known.Where(old => old.Author == Self && old.Version != skill.Version && audience.CircleId is not null);
        var retained = earlier.Where((old, i) => i < SkillLimits.MaxEarlierVersions || old.IsReleased).Append(skill);
        var stored = ListOwn(skill.Key).Where(row => row.Audience == audience).Select(row => row.Slot).ToHashSet();
        var unused = stored.Except(retained.SelectMany(kept => kept.Manifest.Files.SelectMany(kept.GetSlots).Append(kept.Slot)));
        var parts = files.SelectMany(file =>
            skill.GetSlots(file.Entry).Zip(file.Bytes.Chunk(SkillLimits.PartBytes), (slot, bytes) => (Slot: slot, Bytes: bytes))
        );
        var newParts = parts.ExceptBy(stored, part => part.Slot);
        return
        [
            .. newParts.Select(part => records.Sign(EnvelopeTypes.SkillFile, part.Bytes, audience, part.Slot)),
            skill.Record ?? records.Sign(EnvelopeTypes.Skill, skill.Manifest.ToByteArray(), audience, skill.Slot),
            .. unused.Select(slot => records.Sign(EnvelopeTypes.Tombstone, default, audience, slot)),
        ];
    }

    /// <summary>Deletes this peer's versions and files of a skill, here and at the members of its audience.</summary>
    public Task RemoveAsync(Skill skill)
    {
        var rows = ListOwn(skill.Key).Where(row => row.Audience == skill.Audience);
        var stored = rows.Select(row => records.Find(row.Id)).OfType<SignedEnvelope>();
        return PublishAsync([.. stored.Select(records.SignDeletion)]);
    }

    /// <summary>Returns whether an admin took an installed version of a circle's skill down.</summary>
    public bool IsTakenDown(SkillInstallation state) => store.GetPolicy(state.Audience).IsSlotTakenDown($"{state.Version}#{state.RecordId}");

    /// <summary>Fetches the manifest of another peer's public skill.</summary>
    public async Task<Skill> FetchAsync(string author, string name, CancellationToken cancellationToken)
    {
        var response = await RequestAsync(author, new SkillRequest { Name = name }, cancellationToken).ConfigureAwait(false);
        var skill = Skill.Read(SignedEnvelope.OpenAsSigned(response, out _));
        if (skill is null || skill.Author != author || skill.Name != name)
        {
            throw SkillFormat.Invalid("its author sent an invalid manifest.");
        }

        return skill;
    }

    /// <summary>Returns the files of a version, after checking them against its manifest.</summary>
    /// <param name="skill">The version.</param>
    /// <param name="only">The only path to read besides SKILL.md, or null for all.</param>
    /// <param name="cancellationToken">Cancels a fetch.</param>
    public async Task<List<SkillFile>> ReadAsync(Skill skill, string? only, CancellationToken cancellationToken)
    {
        var files = new List<SkillFile>();
        foreach (var entry in skill.Manifest.Files.Where(entry => only is null || entry.Path == only || entry.Path == SkillFormat.MainFile))
        {
            byte[] bytes;
            if (skill.Audience.IsPublic && skill.Author != Self)
            {
                bytes = await RequestAsync(skill.Author, new() { Name = skill.Name, Sha256 = entry.Sha256 }, cancellationToken).ConfigureAwait(false);
            }
            else
            {
                bytes = ReadStored(skill, entry);
            }

            var file = new SkillFile(entry.Path, bytes, entry.IsExecutable);
            if (file.Entry.Sha256 != entry.Sha256 || bytes.Length != entry.Size)
            {
                throw SkillFormat.Invalid($"{entry.Path} does not match its hash.");
            }

            files.Add(file);
        }

        var actual = SkillFormat.Describe(files);
        if (actual.Name != skill.Name || actual.Description != skill.Manifest.Description)
        {
            throw SkillFormat.Invalid("SKILL.md contradicts the manifest.");
        }

        return files;
    }

    /// <summary>Returns the stored installations and followed circles.</summary>
    public IEnumerable<SkillInstallation> LoadInstallations() =>
        store
            .List([EnvelopeTypes.SkillInstallation])
            .Where(row => row.Author == Self && row.Audience == Audience.Private)
            .Select(row => store.Find(row.Id)?.TryParse(SkillInstallation.Parser))
            .OfType<SkillInstallation>();

    /// <summary>Stores an installation under a key.</summary>
    public Task SaveAsync(string key, SkillInstallation installation) =>
        PublishAsync([records.Sign(EnvelopeTypes.SkillInstallation, installation.ToByteArray(), Audience.Private, "installation/" + Skill.Hash(key))]);

    private async Task PublishAsync(List<SignedEnvelope> signed)
    {
        var published = await records.PublishAsync(signed).ConfigureAwait(false);
        if (published.Refusal is { } refusal)
        {
            throw new SkillException(refusal.Code, refusal.Message);
        }
    }

    private List<Skill> Load()
    {
        var pending = directory
            .Circles.SelectMany(circle => store.ListText(circle.Id, RecordStatus.Pending))
            .Where(row => row.Type == EnvelopeTypes.Skill && directory.IsTrusted(row.Author, row.Audience));
        var rows = store.List([EnvelopeTypes.Skill]).UnionBy(pending, row => row.Id);
        var parsed = rows.ToDictionary(row => (row.Id, row.Audience), Parse);
        _parsed = parsed;
        var families = parsed.Values.OfType<Skill>().Select(WithReviewStatus).GroupBy(skill => (skill.Key, skill.Audience));
        return [.. families.SelectMany(family => family.Select(skill => WithVersionStatus(skill, family)))];
    }

    private Skill? Parse(RecordHeader row)
    {
        if (_parsed.GetValueOrDefault((row.Id, row.Audience)) is { } cached)
        {
            return cached;
        }

        return Skill.Read(store.Find(row.Id) ?? store.FindServed(row.CircleId, Convert.FromHexString(row.Id)));
    }

    private Skill WithReviewStatus(Skill skill)
    {
        if (skill.Audience.CircleId is not { } circleId)
        {
            return skill with { IsPending = false, IsEndorsed = false };
        }

        var policy = store.GetPolicy(circleId);
        var recordId = skill.Record!.Id;
        return skill with
        {
            IsPending = policy.AwaitsReview(recordId, EnvelopeTypes.Skill, skill.Author),
            IsEndorsed = policy.IsEndorsed(recordId, skill.Author),
        };
    }

    // As with lessons, one member alone cannot take another person's version away from the team.
    private Skill WithVersionStatus(Skill skill, IEnumerable<Skill> family)
    {
        var later = family.Where(other => (skill.IsPending || !other.IsPending) && other.Replaces(skill.Version)).ToList();
        var hasEndorsedSuccessor = later.Exists(other => other.IsEndorsed);
        var isReplaced = hasEndorsedSuccessor || later.Exists(other => GetPerson(other) == GetPerson(skill));
        return skill with { IsCurrent = !isReplaced, IsReleased = skill.IsEndorsed && !hasEndorsedSuccessor };
    }

    private string GetPerson(Skill skill) => directory.GetPerson(skill.Author, skill.Audience);

    private IEnumerable<RecordHeader> ListOwn(string key) =>
        store.List([EnvelopeTypes.Skill, EnvelopeTypes.SkillFile]).Where(row => row.Author == Self && row.Slot.StartsWith(key, StringComparison.Ordinal));

    // Only the author's own parts count. Otherwise a member could list a hash from another audience, or spoil another author's file.
    private byte[] ReadStored(Skill skill, SkillEntry entry)
    {
        using var content = new MemoryStream();
        foreach (var slot in skill.GetSlots(entry))
        {
            var part = store.FindBySlot(slot).Find(part => part.Type == EnvelopeTypes.SkillFile && part.Author == skill.Record!.Author)
                ?? throw new SkillException(ErrorCodes.PeerUnreachable, $"{entry.Path} has not arrived yet. Retry when another member is online.");
            content.Write(part.Payload.Span[..Math.Min(part.Payload.Length, SkillLimits.PartBytes)]);
        }

        return content.ToArray();
    }

    private async Task<byte[]> RequestAsync(string author, SkillRequest request, CancellationToken cancellationToken)
    {
        try
        {
            var response = await rpc.CallUnaryAsync(PeerId.Parse(author), RpcMethods.SkillsGet, request.ToByteArray(), FetchTimeout, cancellationToken)
                .ConfigureAwait(false);
            return response.ToArray();
        }
        catch (RpcException e)
        {
            throw new SkillException(ErrorCodes.PeerUnreachable, $"Cannot fetch the skill ({e.Status}). Its author may be offline or may have removed it.");
        }
    }

    // Knowing a hash grants nothing: a file is served only as part of this peer's own public skill.
    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Disk access must not block the connection's reader.
        await Task.Yield();
        cancellationToken.ThrowIfCancellationRequested();
        var request = SkillRequest.Parser.ParsePayload(call.Payload.Span);
        var skill = Versions.Find(own => own.Audience.IsPublic && own.Author == Self && own.Name == request.Name);
        var entry = skill?.Manifest.Files.FirstOrDefault(file => file.Sha256 == request.Sha256);
        var isUnknownFile = entry is null && !request.Sha256.IsEmpty;
        if (skill is null || isUnknownFile || !directory.IsInAudience(call.Caller.ToString(), Audience.Public))
        {
            throw new RpcException(RpcStatus.PermissionDenied, "This peer has no such public skill or file.");
        }

        yield return entry is null ? skill.Record!.Bytes : ReadStored(skill, entry);
    }
}
