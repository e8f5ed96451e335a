using System.Text.Json;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Matrix.Remote;

/// <summary>Runs capability searches at the JSON-RPC endpoint of <see cref="MatrixOptions.ApiUrl"/>, such as another peer's API.</summary>
public sealed partial class ApiSearch(PeerOptions options, IPeerDirectory directory, IHttpTrafficLog traffic, TimeProvider time, ILogger<ApiSearch> logger)
{
    /// <summary>Sends a valid search to the API. Returns no hits if there is no API, the project is private, or the request fails.</summary>
    public async Task<IReadOnlyList<MatrixHit>> SearchAsync(MatrixCommands.Search search, CancellationToken cancellationToken)
    {
        if (options.Matrix.ApiUrl is not { } url || search.Scope.IsPrivateProject)
        {
            return [];
        }

        using var timeout = new CancellationTokenSource(RemoteSearchLimits.ApiTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return RemoteHits.Read(
                await PostAsync(url, RemoteHits.ToRequest(search, Audience.Public), linked.Token).ConfigureAwait(false),
                search,
                MatrixSource.Api,
                directory.In(search.Scope)
            );
        }
        catch (Exception e)
            when (e is HttpRequestException or JsonException or ModelResponseException or OperationCanceledException
                && !cancellationToken.IsCancellationRequested
            )
        {
            LogFailure(logger, ModelHttp.DescribeFailure(e));
            return [];
        }
    }

    private async Task<IEnumerable<MatrixSearchHit>> PostAsync(Uri url, MatrixSearchRequest search, CancellationToken cancellationToken)
    {
        // With localOnly, a peer behind the API does not pass the query on.
        var call = new
        {
            jsonrpc = "2.0",
            id = 1,
            method = "matrix.search",
            @params = new
            {
                query = search.Query,
                types = search.Types_,
                limit = search.Limit,
                localOnly = true,
            },
        };
        var body = JsonSerializer.SerializeToUtf8Bytes(call);
        traffic.RecordRequest("POST", url, body, hasPayment: false);
        using var http = ModelHttp.Create(url, options.Matrix.ApiKey, RemoteSearchLimits.MaxApiResponseBytes);
        using var content = new ByteArrayContent(body) { Headers = { ContentType = new("application/json") } };
        using var response = await http.PostAsync(url, content, cancellationToken).ConfigureAwait(false);
        using var json = StrictJson.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false));
        var hits = json.Deserialize<ApiResponse>(JsonSerializerOptions.Web)?.Result ?? throw new ModelResponseException("the response has no result");
        return hits.OfType<ApiHit>()
            .Take(RemoteSearchLimits.MaxHits)
            .Select(hit => new MatrixSearchHit
            {
                Id = hit.Id ?? "",
                Type = hit.Type ?? "",
                Description = hit.Description ?? "",
                Tags = { hit.Tags?.OfType<string>() ?? [] },
                Score = hit.Score,
            });
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The search API of --matrix failed, so the search returns local results only. Reason: {Reason}")]
    private static partial void LogFailure(ILogger logger, string reason);

    private sealed record ApiResponse(ApiHit?[]? Result);

    private sealed record ApiHit(string? Id, string? Type, string? Description, string?[]? Tags, double Score);
}
