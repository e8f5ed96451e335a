using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Circles;

/// <summary>Stores the <see cref="ProjectCatalog"/> as records, and keeps the directory's copy current. This type is thread-safe.</summary>
public sealed class RepositoryLists
{
    private const string ListSlot = "repositories";
    private const string CheckoutSlot = "checkouts";

    private readonly Lock _gate = new();
    private readonly string _self;
    private readonly RecordExchange _records;
    private readonly PeerDirectory _directory;
    private readonly ILogger _log;

    internal RepositoryLists(string self, RecordExchange records, PeerDirectory directory, ILogger<RepositoryLists> log)
    {
        _self = self;
        _records = records;
        _directory = directory;
        _log = log;
    }

    /// <summary>The current catalog.</summary>
    public ProjectCatalog Catalog => _directory.Projects.GetCatalog();

    /// <summary>Adds a repository to a circle's list. The call is refused if this peer cannot write to the circle or its list is full.</summary>
    /// <param name="circle">The circle.</param>
    /// <param name="repository">The repository.</param>
    /// <param name="isSeparate">Whether the repository is a project of its own, although it resembles a listed project.</param>
    public async Task<Reply<RepositoryListing>> AddAsync(Audience circle, GitRepository repository, bool isSeparate)
    {
        var identity = _directory.Projects.Identify(repository, circle);
        var project = isSeparate ? repository.Name : identity.Related ?? identity.Name;
        var entry = new RepositoryEntry
        {
            Project = project ?? "",
            Name = repository.Name ?? "",
            Address = repository.Address,
            RootCommit = repository.RootCommit,
        };
        if (!IsValid(entry))
        {
            var expected = $"a name with a letter or digit, and a remote of at most {RepositoryLimits.MaxAddressLength} characters";
            return new Refusal(ErrorCodes.InvalidParams, $"Cannot list the repository: expected {expected}. Bind it with 'hyperspace circle use' instead.");
        }

        Remember(repository.Root);
        var saved = await ChangeAsync(circle, [entry]).ConfigureAwait(false);
        return saved.IsRefused ? saved.Refusal : new RepositoryListing(circle, _self, entry);
    }

    /// <summary>Removes an address, or all addresses of a project, from a circle's list. The call is refused if none matches.</summary>
    public async Task<Reply<Publication>> RemoveAsync(Audience circle, string name)
    {
        List<RepositoryEntry> removals =
        [
            .. from listing in Catalog.GetListed(circle)
            where listing.Entry.Project == name || listing.Entry.Address == name
            select new RepositoryEntry(listing.Entry) { IsRemoved = true },
        ];
        if (removals.Count == 0)
        {
            return new Refusal(ErrorCodes.NotFound, $"The circle lists no repository '{name}'. Pass a project or an address from 'hyperspace circle repos'.");
        }

        return await ChangeAsync(circle, removals).ConfigureAwait(false);
    }

    /// <summary>Records the present remote of a working tree, so that it keeps its project when the remote changes.</summary>
    public void Remember(string? checkout)
    {
        if (GitRepository.Find(checkout) is not { Name: { } name } repository)
        {
            return;
        }

        var entry = new RepositoryEntry
        {
            Project = name,
            Name = name,
            Address = repository.Address,
            Checkout = repository.CheckoutId,
        };
        if (IsValid(entry) && !Catalog.Checkouts.Contains(entry))
        {
            SaveCheckoutAsync(entry).LogFailure(_log, "save a checkout's remote");
        }
    }

    /// <summary>Follows the stored records. The task completes when the directory has those that exist now.</summary>
    internal Task StartAsync() => _records.Subscribe([EnvelopeTypes.Repositories], (_, ct) => Task.Run(Load, ct)).WaitAsync();

    // A project's name reaches agents without review, so it cannot hold a sentence.
    private static bool IsValid(RepositoryEntry entry) =>
        IsName(entry.Project) && IsName(entry.Name) && entry.Address.Length is > 0 and <= RepositoryLimits.MaxAddressLength;

    private static bool IsName(string name) => name.Length is > 0 and <= GitRepository.MaxNameLength && name.All(GitRepository.IsNameCharacter);

    private static IEnumerable<RepositoryEntry> Parse(SignedEnvelope record) => record.TryParse(RepositoryEntries.Parser)?.Items.Where(IsValid) ?? [];

    private IEnumerable<RepositoryEntry> ReadOwn(string slot, Audience audience) =>
        _records.FindBySlot(slot).Where(record => record.Audience == audience && record.Author.ToString() == _self).SelectMany(Parse);

    private void Load()
    {
        lock (_gate)
        {
            var listings =
                from record in _records.FindBySlot(ListSlot)
                where record is { Type: EnvelopeTypes.Repositories, Audience.CircleId: not null }
                from entry in Parse(record).Take(RepositoryLimits.MaxEntriesPerMember)
                orderby entry.Revision descending, entry.IsRemoved descending, record.Id
                select new RepositoryListing(record.Audience, record.Author.ToString(), entry);
            var current = listings.DistinctBy(listing => (listing.Circle, listing.Entry.Address));
            _directory.SetCatalog(new([.. current], [.. ReadOwn(CheckoutSlot, Audience.Private)]));
        }
    }

    private Task<Reply<Publication>> ChangeAsync(Audience circle, List<RepositoryEntry> changes)
    {
        lock (_gate)
        {
            foreach (var change in changes)
            {
                var current = Catalog.Listings.FirstOrDefault(listing => listing.Circle == circle && listing.Entry.Address == change.Address);
                change.Revision = (current?.Entry.Revision ?? 0) + 1;
            }

            var own = changes.UnionBy(ReadOwn(ListSlot, circle), entry => entry.Address).ToList();
            if (own.Count > RepositoryLimits.MaxEntriesPerMember)
            {
                var message = $"Nothing was changed: a member can change at most {RepositoryLimits.MaxEntriesPerMember} repositories. Ask another member.";
                return Task.FromResult<Reply<Publication>>(new Refusal(ErrorCodes.TooLarge, message));
            }

            return PublishAsync(ListSlot, circle, own);
        }
    }

    private async Task SaveCheckoutAsync(RepositoryEntry entry)
    {
        Task<Reply<Publication>> saving;
        lock (_gate)
        {
            var known = ReadOwn(CheckoutSlot, Audience.Private).Union([entry]);
            saving = PublishAsync(CheckoutSlot, Audience.Private, known.TakeLast(RepositoryLimits.MaxCheckouts));
        }

        if (await saving.ConfigureAwait(false) is { Refusal: { } refusal })
        {
            _log.LogWarning("Failed to save a checkout's remote. {Reason}", refusal.Message);
        }
    }

    private Task<Reply<Publication>> PublishAsync(string slot, Audience audience, IEnumerable<RepositoryEntry> entries)
    {
        var payload = new RepositoryEntries { Items = { entries } };
        var publishing = _records.PublishAsync(_records.Sign(EnvelopeTypes.Repositories, payload.ToByteArray(), audience, slot));
        Load();
        return publishing;
    }
}
