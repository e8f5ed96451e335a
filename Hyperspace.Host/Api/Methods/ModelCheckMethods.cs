using Hyperspace.Actors.Inference.Checks;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.Extensions.DependencyInjection;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>models.check</c> API method.</summary>
internal static class ModelCheckMethods
{
    public static IEnumerable<ApiMethod> All(IServiceProvider services) =>
        [
            ApiMethod.Create(
                async (Dto.ModelsCheck request, CancellationToken ct) =>
                {
                    var seller = request.Seller is null ? null : PeerIdParameter.Normalize(request.Seller, "seller");
                    var reference = request.Reference is null ? null : PeerIdParameter.Normalize(request.Reference, "reference");
                    var reply = await services.GetRequiredService<ModelChecker>().CheckAsync(request.Name, seller, reference, ct);
                    return reply.IsRefused ? throw JsonRpcException.FromRefusal(reply.Refusal) : ApiResults.MapAll(reply.Value, ToApi);
                }
            ),
        ];

    private static Dto.SellerCheck ToApi(CheckResult result) =>
        new(
            result.Seller,
            result.Reference,
            ApiResults.FormatEnum(result.Verdict),
            result.Gap is { } gap ? ApiResults.RoundScore(gap) : null,
            result.CostMicro / (decimal)Amount.Scale,
            result.Reason
        );
}
