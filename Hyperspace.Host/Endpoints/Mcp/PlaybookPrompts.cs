using Hyperspace.Client;
using Hyperspace.Client.Api;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Exposes playbooks as MCP prompts, one for each task type that this peer subscribes to. A user selects a prompt, and the agent starts with that playbook.
/// </summary>
/// <param name="api">The peer's API.</param>
internal sealed class PlaybookPrompts(IHyperspaceApi api)
{
    private const int MaxPrompts = 100;

    /// <summary>Handles <c>prompts/list</c>.</summary>
    public async ValueTask<ListPromptsResult> ListAsync(CancellationToken cancellationToken)
    {
        var taskTypes = await api.CallAsync(new LearningTaskTypes(Limit: 1000), cancellationToken);
        return new ListPromptsResult
        {
            Prompts =
            [
                .. taskTypes
                    .Where(t => t.Followed)
                    .Take(MaxPrompts)
                    .Select(t => new Prompt { Name = t.TaskType, Description = $"Lessons that the network has learned about {t.TaskType}." }),
            ],
        };
    }

    /// <summary>Handles <c>prompts/get</c>.</summary>
    /// <exception cref="McpProtocolException">The peer does not follow the requested task type.</exception>
    public async ValueTask<GetPromptResult> GetAsync(GetPromptRequestParams request, CancellationToken cancellationToken)
    {
        try
        {
            var playbook = await api.CallAsync(new LearningPlaybook(request.Name), cancellationToken);
            var lines = playbook.Bullets.Select(b => $"- {b.Text}");
            var text =
                playbook.Bullets.Count == 0
                    ? $"No lessons have been recorded for {request.Name} yet."
                    : $"Lessons that agents have learned about {request.Name}:\n{string.Join('\n', lines)}";
            return new GetPromptResult
            {
                Messages =
                [
                    new PromptMessage
                    {
                        Role = Role.User,
                        Content = new TextContentBlock { Text = text },
                    },
                ],
            };
        }
        catch (HyperspaceException e)
        {
            throw new McpProtocolException(e.Message, McpErrorCode.InvalidParams);
        }
    }
}
