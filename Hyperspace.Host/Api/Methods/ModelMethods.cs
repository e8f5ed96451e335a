using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.DependencyInjection;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>models.*</c> API methods.</summary>
internal sealed class ModelMethods(PeerActors actors, IPeerDirectory directory, SalesCheck sales, IServiceProvider services) : IApiMethods
{
    // Selling waits for the backend to list its models.
    private static readonly TimeSpan SellTimeout = TimeSpan.FromMinutes(2);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.ModelsSell r, CancellationToken ct) => AskAsync(ToCommand(r), SellTimeout, ct)),
            ApiMethod.Create((Dto.ModelsList _, CancellationToken ct) => ListAsync(ct)),
            ApiMethod.Create(async (Dto.ModelsRemove r, CancellationToken ct) => (await AskAsync(new ModelCommands.Remove(r.Name), null, ct))[0]),
        ];

    private async Task<Dto.ModelCatalog> ListAsync(CancellationToken cancellationToken)
    {
        var offered = await AskAsync(new ModelCommands.List(), null, cancellationToken);
        var available = await services.GetRequiredService<IInference>().ListAsync(actors.Scope, cancellationToken);
        return new Dto.ModelCatalog(offered, ApiResults.MapAll(available, ToApi));
    }

    private async Task<IReadOnlyList<Dto.OfferedModel>> AskAsync(object command, TimeSpan? timeout, CancellationToken cancellationToken)
    {
        var sold = await actors.AskAsync<ActorKeys.Models, SoldModels>(command, timeout, cancellationToken);
        var visible = sold.Models.Where(model => command is not ModelCommands.List || actors.Scope.CanCall(model.Offer.Audience));
        return await Task.WhenAll(
            visible.Select(async model => ToApi(model, command is ModelCommands.Sell ? await sales.CheckModelsAsync([model.Offer]) : []))
        );
    }

    private ModelCommands.Sell ToCommand(Dto.ModelsSell r) =>
        new(ParseBackend(r.Backend), r.Models ?? [], ParsePrice(r), Offers.ResolveAudience(directory, r.Audience))
        {
            ApiKey = ParseKey(r.BackendKey),
            Concurrency = r.Concurrency,
        };

    internal static string? ParseKey(string? key)
    {
        if (key is null || (key.Length > 0 && key.All(c => c is > ' ' and <= '~')))
        {
            return key;
        }

        throw JsonRpcException.BadParams("Invalid backend key: expected printable ASCII characters without spaces or line breaks.");
    }

    // Results and errors show the URL, so it must not be able to carry a secret.
    private static Uri? ParseBackend(string? text)
    {
        if (text is null)
        {
            return null;
        }

        if (Uri.TryCreate(text, UriKind.Absolute, out var url) && url is { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" })
        {
            return url;
        }

        throw JsonRpcException.BadParams("Invalid 'backend': expected an http or https URL without credentials or a query, such as http://127.0.0.1:11434.");
    }

    internal static ModelPrice? ParsePrice(Dto.ModelsSell r)
    {
        if (r.PriceIn is { } input)
        {
            return new ModelPrice(ToMicro(input), ToMicro(r.PriceCached ?? input), ToMicro(r.PriceOut ?? input));
        }

        if ((r.PriceOut ?? r.PriceCached) is not null)
        {
            throw JsonRpcException.BadParams("The input price is missing. Pass 'priceIn' too. It can be 0.");
        }

        return null;
    }

    private static ulong ToMicro(decimal usdc) => usdc.ToAmount(Currency.Usdc).MicroUnits;

    private static decimal ToUsdc(ulong micro) => Amount.MicroUsdc(micro).ToDecimal();

    private static IReadOnlyList<string> ToApi(ModelFeatures features) =>
        ApiResults.MapAll(Enum.GetValues<ModelFeatures>().Where(feature => (features & feature) != 0), ApiResults.FormatEnum);

    private Dto.OfferedModel ToApi(SoldModel model, IReadOnlyList<SalesProblem> problems) =>
        new(
            model.Offer.Name,
            ToUsdc(model.Offer.Price.Input),
            ToUsdc(model.Offer.Price.Output),
            ToUsdc(model.Offer.Price.CachedInput),
            ToApi(model.Offer.Features),
            model.Offer.ContextTokens > 0 ? model.Offer.ContextTokens : null,
            directory.GetAudienceName(model.Offer.Audience),
            directory.DescribeAccess(model.Offer.Audience, problems),
            model.Backend.Url.ToString(),
            model.Concurrency
        );

    private static Dto.AvailableModel ToApi(ModelListing model) =>
        new(
            model.Model,
            ToUsdc(model.Price.Input),
            ToUsdc(model.Price.Output),
            ToUsdc(model.Price.CachedInput),
            ToApi(model.Features),
            model.ContextTokens > 0 ? model.ContextTokens : null,
            model.Seller,
            ApiResults.FormatEnum(model.Relation)
        );
}
