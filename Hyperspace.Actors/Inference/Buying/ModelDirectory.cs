using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>One seller's offer of a model.</summary>
/// <param name="Id">The seller's peer ID.</param>
/// <param name="Relation">The seller's relation to this peer.</param>
/// <param name="Offer">The offer. This peer's own models have no price.</param>
/// <param name="Record">The record that lists the offer, or null for this peer's own model.</param>
internal sealed record ModelSeller(string Id, SellerRelation Relation, ModelOffer Offer, PeerCapabilities? Record)
{
    public (string Seller, string Model) Key => (Id, Offer.Name);

    public SlotTarget Target => new(Id, Offer.Name, IsModel: true);

    /// <summary>The price that counts against budgets. This peer's own model counts at the price for which it is sold.</summary>
    public ModelPrice BudgetPrice { get; init; } = Offer.Price;
}

/// <summary>Finds the sellers of models in this peer's registry and in other peers' capability records.</summary>
internal sealed class ModelDirectory(InvocationServices services, ToolDiscovery discovery)
{
    /// <summary>Returns a scope's offers that are known without a search, except those of blocked peers.</summary>
    public IEnumerable<ModelSeller> GetKnown(ProjectScope scope)
    {
        var directory = services.Peer.Directory.In(scope);
        var own = services.Catalog.State.Models.Values.Select(model => new ModelSeller(
            services.Catalog.Self.ToString(),
            SellerRelation.Own,
            model.Describe() with
            {
                Price = default,
            },
            null
        )
        {
            BudgetPrice = model.Offer.Price,
        });
        var others =
            from record in services.Store.CircleRecords.Concat(services.Store.LiveRecords)
            from offer in record.Models
            let id = record.Peer.ToString()
            where directory.GetRelation(id) is not (PeerRelation.Blocked or PeerRelation.Self)
            where offer.Price.IsZero || record is { Payment: not null, Binding: not null }
            select new ModelSeller(id, directory.IsTrusted(id) ? SellerRelation.Circle : SellerRelation.Stranger, offer, record);
        return own.Concat(others).Where(seller => scope.CanCall(seller.Offer.Audience)).DistinctBy(seller => seller.Key);
    }

    /// <summary>Waits for the missing records of trusted peers, and searches the index if strangers are allowed.</summary>
    public Task SearchAsync(string model, CancellationToken cancellationToken) =>
        discovery.LoadAsync(AllowsStrangers ? DiscoveryTerms.ForModel(model) : [], cancellationToken);

    /// <summary>Searches the index in the background if strangers are allowed, unless the same search is recent.</summary>
    public void Refresh(string model)
    {
        if (AllowsStrangers)
        {
            discovery.Refresh(DiscoveryTerms.ForModel(model));
        }
    }

    private bool AllowsStrangers => services.Peer.Options.Models.AllowsStrangers;
}
