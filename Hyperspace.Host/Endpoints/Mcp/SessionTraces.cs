using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Exposes sessions and their traces as MCP resources. A trace lists each call with its result and cost.</summary>
/// <param name="caller">The calling agent, whose current session is listed.</param>
/// <param name="api">The peer's API.</param>
internal sealed class SessionTraces(AgentCaller caller, IHyperspaceApi api)
{
    private const string Prefix = "hyperspace://session/";
    private const string Json = "application/json";

    /// <summary>Handles <c>resources/list</c> by returning the session of the current task.</summary>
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

    /// <summary>Handles <c>resources/templates/list</c>.</summary>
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

    /// <summary>Handles <c>resources/read</c>.</summary>
    /// <exception cref="McpProtocolException">The session does not exist.</exception>
    public async ValueTask<ReadResourceResult> ReadAsync(string uri, CancellationToken cancellationToken)
    {
        try
        {
            var session = uri.StartsWith(Prefix, StringComparison.Ordinal)
                ? await api.CallAsync(new StateGet(uri[Prefix.Length..]), cancellationToken)
                : throw new HyperspaceException($"Resource '{uri}' not found. Session URIs have the form {Prefix}ID.");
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
            // SEP-2164: a missing resource uses the generic invalid-params code, with the URI in the error data.
            var missing = e.Code is null or ErrorCodes.SessionNotFound or ErrorCodes.InvalidParams;
            throw new McpProtocolException(e.Message, missing ? McpErrorCode.InvalidParams : McpErrorCode.InternalError) { Data = { ["uri"] = uri } };
        }
    }
}
