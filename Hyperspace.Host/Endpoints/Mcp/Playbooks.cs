using Hyperspace.Client;
using Hyperspace.Client.Api;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The playbooks of followed task types as MCP prompts: a person picks one, and the agent starts with what is known.</summary>
/// <param name="api">The peer.</param>
internal sealed class Playbooks(IHyperspaceApi api)
{
    private const int Most = 100;

    /// <summary>Answers <c>prompts/list</c>.</summary>
    public async ValueTask<ListPromptsResult> ListAsync(CancellationToken cancellationToken)
    {
        var known = await api.CallAsync(new LearningTaskTypes(Limit: 1000), cancellationToken);
        return new ListPromptsResult
        {
            Prompts =
            [
                .. known
                    .Where(t => t.Followed)
                    .Take(Most)
                    .Select(t => new Prompt { Name = t.TaskType, Description = $"What the network has learned about {t.TaskType}." }),
            ],
        };
    }

    /// <summary>Answers <c>prompts/get</c>.</summary>
    /// <exception cref="McpProtocolException">No such task type is followed.</exception>
    public async ValueTask<GetPromptResult> GetAsync(GetPromptRequestParams request, CancellationToken cancellationToken)
    {
        try
        {
            var playbook = await api.CallAsync(new LearningPlaybook(request.Name), cancellationToken);
            var lines = playbook.Bullets.Select(b => $"- {b.Text}");
            var text =
                playbook.Bullets.Count == 0
                    ? $"Nothing is known about {request.Name} yet."
                    : $"What agents have learned about {request.Name}:\n{string.Join('\n', lines)}";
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
