using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Sessions with their traces as MCP resources: what was called, what it gave and what it cost.</summary>
/// <param name="caller">Whose run's session is listed.</param>
/// <param name="api">The peer.</param>
internal sealed class SessionTraces(AgentCaller caller, IHyperspaceApi api)
{
    private const string Prefix = "hyperspace://session/";
    private const string Json = "application/json";

    /// <summary>Answers <c>resources/list</c>: the session of the task that is under way.</summary>
    public async ValueTask<ListResourcesResult> ListAsync(CancellationToken cancellationToken)
    {
        if (caller.RunId is not { } id)
        {
            return new ListResourcesResult { Resources = [] };
        }

        var session = await caller.Runs.Get(id, caller.Budget).SessionAsync(cancellationToken);
        return new ListResourcesResult
        {
            Resources =
            [
                new Resource
                {
                    Uri = Prefix + session,
                    Name = "This task's calls",
                    MimeType = Json,
                },
            ],
        };
    }

    /// <summary>Answers <c>resources/templates/list</c>.</summary>
    public static ListResourceTemplatesResult Templates() =>
        new()
        {
            ResourceTemplates =
            [
                new ResourceTemplate
                {
                    UriTemplate = Prefix + "{id}",
                    Name = "A session's calls",
                    MimeType = Json,
                },
            ],
        };

    /// <summary>Answers <c>resources/read</c>.</summary>
    /// <exception cref="McpProtocolException">There is no such session.</exception>
    public async ValueTask<ReadResourceResult> ReadAsync(string uri, CancellationToken cancellationToken)
    {
        try
        {
            var session = uri.StartsWith(Prefix, StringComparison.Ordinal)
                ? await api.CallAsync(new StateGet(uri[Prefix.Length..]), cancellationToken)
                : throw new HyperspaceException($"There is no resource '{uri}'; sessions are at {Prefix}ID.");
            return new ReadResourceResult
            {
                Contents =
                [
                    new TextResourceContents
                    {
                        Uri = uri,
                        MimeType = Json,
                        Text = JsonSerializer.Serialize(session, ApiJson.Options),
                    },
                ],
            };
        }
        catch (HyperspaceException e)
        {
            // SEP-2164: the code is that of any wrong parameter, and the URI in the data tells which one there is no resource for.
            var missing = e.Code is null or ErrorCodes.SessionNotFound or ErrorCodes.InvalidParams;
            throw new McpProtocolException(e.Message, missing ? McpErrorCode.InvalidParams : McpErrorCode.InternalError) { Data = { ["uri"] = uri } };
        }
    }
}
