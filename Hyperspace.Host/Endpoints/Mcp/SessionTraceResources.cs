using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Exposes sessions and their traces as MCP resources. A trace lists each call with its result and cost.</summary>
/// <param name="caller">The calling agent, whose current session is listed.</param>
/// <param name="api">The peer's API.</param>
/// <param name="outside">The tracker of outside text.</param>
internal sealed class SessionTraceResources(AgentCaller caller, IHyperspaceApi api, OutsideText outside)
{
    private const string UriPrefix = "hyperspace://session/";
    private const string Current = "current";
    private const string JsonMediaType = "application/json";

    /// <summary>Handles <c>resources/list</c> without beginning a session, because clients list resources whenever they connect.</summary>
    public ListResourcesResult List()
    {
        if (caller.RunId is null)
        {
            return new ListResourcesResult { Resources = [] };
        }

        return new ListResourcesResult
        {
            Resources =
            [
                new Resource
                {
                    Uri = UriPrefix + Current,
                    Name = "This task's calls",
                    MimeType = JsonMediaType,
                },
            ],
        };
    }

    /// <summary>Handles <c>resources/templates/list</c>.</summary>
    public static ListResourceTemplatesResult ListTemplates() =>
        new()
        {
            ResourceTemplates =
            [
                new ResourceTemplate
                {
                    UriTemplate = UriPrefix + "{id}",
                    Name = "A session's calls",
                    MimeType = JsonMediaType,
                },
            ],
        };

    /// <summary>Handles <c>resources/read</c>.</summary>
    /// <exception cref="McpProtocolException">The session does not exist.</exception>
    public async ValueTask<ReadResourceResult> ReadAsync(string uri, CancellationToken cancellationToken)
    {
        if (!uri.StartsWith(UriPrefix, StringComparison.Ordinal) && caller.Runs.LongResults.FindLink(caller.Reader, uri) is { } result)
        {
            return new ReadResourceResult { Contents = [.. result.ReadLink(uri)] };
        }

        try
        {
            var text = await ReadSessionAsync(uri, cancellationToken);
            var contents = new TextResourceContents
            {
                Uri = uri,
                MimeType = JsonMediaType,
                Text = text,
            };
            return new ReadResourceResult { Contents = [contents] };
        }
        catch (HyperspaceException e)
        {
            // SEP-2164: a missing resource uses the generic invalid-params code, with the URI in the error data.
            var missing = e.Code is null or ErrorCodes.SessionNotFound or ErrorCodes.InvalidParams;
            throw new McpProtocolException(e.Message, missing ? McpErrorCode.InvalidParams : McpErrorCode.InternalError) { Data = { ["uri"] = uri } };
        }
    }

    private async Task<string> ReadSessionAsync(string uri, CancellationToken cancellationToken)
    {
        if (!uri.StartsWith(UriPrefix, StringComparison.Ordinal))
        {
            throw new HyperspaceException(
                $"Resource '{uri}' not found. Read a session as {UriPrefix}ID, or a link from one of your recent tool calls. "
                    + "A link is unreadable if its server did not return the contents in time, or if they exceed the size limit of a result."
            );
        }

        var sessionId = await GetSessionIdAsync(uri[UriPrefix.Length..], cancellationToken);
        var session = await api.CallAsync(new StateGet(sessionId), cancellationToken);
        var trackOutsideText = outside.Watch();
        await trackOutsideText(session.Trace);
        var marked = session.Trace.Select(step => caller.Directory.IsStrangerCall(step) ? StrangerTools.Mark(step) : step).ToList();
        return ReadableJson.Unescape(JsonSerializer.Serialize(session with { Trace = marked }, ApiJson.Options));
    }

    private async Task<string> GetSessionIdAsync(string name, CancellationToken cancellationToken)
    {
        if (name != Current || caller.RunId is not { } runId)
        {
            return name;
        }

        return await caller.GetRun(runId).GetSessionIdAsync(cancellationToken);
    }
}
