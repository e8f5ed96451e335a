using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Exposes playbooks as MCP prompts, one for each task type of this peer and its circles. A user selects a prompt, and the agent starts with that playbook.
/// </summary>
/// <param name="api">The peer's API.</param>
internal sealed class PlaybookPrompts(IHyperspaceApi api)
{
    private const int MaxPrompts = 100;
    private const int MaxLessons = 100;
    private const int MaxPublicLessons = 16;

    /// <summary>Handles <c>prompts/list</c>.</summary>
    public async ValueTask<ListPromptsResult> ListAsync(CancellationToken cancellationToken)
    {
        var status = await api.CallAsync(new PlaybookList(Playbooks: false, TaskTypes: new(Limit: MaxPrompts, TrustedOnly: true)), cancellationToken);
        return new ListPromptsResult
        {
            Prompts =
            [
                .. status.TaskTypes.Select(t => new Prompt
                {
                    Name = t.TaskType,
                    Description = $"Lessons that you and your circles have learned about {t.TaskType}.",
                    Arguments = [new PromptArgument { Name = LessonText.IncludePublic, Description = "true to also quote strangers' untrusted lessons." }],
                }),
            ],
        };
    }

    /// <summary>Handles <c>prompts/get</c>.</summary>
    /// <exception cref="McpProtocolException">The name is not a valid task type.</exception>
    public async ValueTask<GetPromptResult> GetAsync(GetPromptRequestParams request, CancellationToken cancellationToken)
    {
        try
        {
            var includePublic =
                request.Arguments?.TryGetValue(LessonText.IncludePublic, out var value) == true && bool.TryParse(value.ToString(), out var isSet) && isSet;
            var page = await api.CallAsync(new LessonsList(request.Name, Status: "active", Limit: MaxLessons), cancellationToken);
            var lessons = page.Lessons;
            var rest = page.Total > lessons.Count ? $"\nLessons that are not listed: {page.Total - lessons.Count}. Use the recall tool to search all." : "";
            var list = LessonText.FormatList(lessons.Select(lesson => LessonText.ToItem(lesson, scope: null)));
            var text =
                lessons.Count == 0
                    ? $"No lessons have been recorded for {request.Name} yet."
                    : $"Lessons that agents have learned about {request.Name}:\n{list}{rest}";
            var strangers = await DescribePublicAsync(request.Name, includePublic, cancellationToken);
            return new GetPromptResult
            {
                Messages =
                [
                    new PromptMessage
                    {
                        Role = Role.User,
                        Content = new TextContentBlock { Text = string.Join('\n', strangers.Prepend(text)) },
                    },
                ],
            };
        }
        catch (HyperspaceException e)
        {
            throw new McpProtocolException(e.Message, McpErrorCode.InvalidParams);
        }
    }

    private async Task<IEnumerable<string>> DescribePublicAsync(string taskType, bool quotesText, CancellationToken cancellationToken)
    {
        // A count exposes the agent to no stranger's text.
        if (!quotesText)
        {
            RequestScope.BeginInternal();
        }

        var page = await api.CallAsync(new LessonsList(taskType, Status: "active", Limit: 1, IncludePublic: true), cancellationToken);
        return LessonText.FormatPublic(page.PublicLessons!.Count, quotesText ? [.. page.PublicLessons.Take(MaxPublicLessons)] : []);
    }
}
