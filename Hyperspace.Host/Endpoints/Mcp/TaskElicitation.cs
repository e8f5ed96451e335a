using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Presents a task's questions and approvals as MCP elicitation forms. The client shows a form to its user, not to its model.</summary>
internal static class TaskElicitation
{
    private const string AnswerField = "answer";
    private const string ApproveField = "approve";

    /// <summary>Returns whether the client can show forms. An empty elicitation capability counts as support for forms.</summary>
    public static bool IsSupported(JsonRpcRequest request) => request.Context?.ClientCapabilities?.Elicitation is { Form: not null } or { Url: null };

    /// <summary>Returns the <c>inputRequests</c> of a task.</summary>
    public static JsonObject CreateRequests(TaskResult task, IPeerDirectory directory)
    {
        var requests = new JsonObject();
        foreach (var question in task.Questions)
        {
            var text = question.Text;
            if (question.Data is { ValueKind: not JsonValueKind.Null } data)
            {
                text += $"\n{ReadableJson.Format(data)}";
            }

            var field = question.Approval ? ApproveField : AnswerField;
            requests[GetKey(task, question)] = new JsonObject
            {
                ["method"] = RequestMethods.ElicitationCreate,
                ["params"] = new JsonObject
                {
                    ["mode"] = "form",
                    ["message"] = TaskReport.HasStranger(task, directory) ? StrangerTools.Mark(text) : text,
                    ["requestedSchema"] = new JsonObject
                    {
                        ["type"] = "object",
                        ["properties"] = new JsonObject { [field] = new JsonObject { ["type"] = question.Approval ? "boolean" : "string" } },
                        ["required"] = new JsonArray(field),
                    },
                },
            };
        }

        return requests;
    }

    /// <summary>
    /// Answers a task's questions with the user's responses. Declining or dismissing an approval form denies the approval. Declining or dismissing a
    /// worker's question cancels the task. As the specification requires, a response to a question that is no longer open is ignored.
    /// </summary>
    /// <exception cref="McpProtocolException">An accepted form has no valid value.</exception>
    public static async Task SubmitAsync(IHyperspaceApi api, string taskId, JsonObject responses, CancellationToken cancellationToken)
    {
        var task = await api.CallAsync(new RecursiveGet(taskId), cancellationToken);
        foreach (var question in task.Questions)
        {
            if (responses[GetKey(task, question)] is not JsonObject response)
            {
                continue;
            }

            var isAccepted = response["action"]?.ToString() == "accept";
            if (!isAccepted && !question.Approval)
            {
                await api.CallAsync(new RecursiveCancel(taskId), cancellationToken);
                return;
            }

            var field = question.Approval ? ApproveField : AnswerField;
            var value = isAccepted ? RequireField(response, field) : JsonValue.Create(false);
            await api.CallAsync(new RecursiveAnswer(taskId, JsonSerializer.SerializeToElement(value), question.StepId, Wait: false), cancellationToken);
        }
    }

    private static JsonNode RequireField(JsonObject response, string field)
    {
        var content = response["content"] as JsonObject;
        return content?[field] ?? throw new McpProtocolException($"An accepted response requires 'content.{field}'.", McpErrorCode.InvalidParams);
    }

    // Clients show each key once, so a question that a worker asks again needs a new key.
    private static string GetKey(TaskResult task, OpenQuestion question)
    {
        var attempt = task.Steps.FirstOrDefault(step => step.Id == question.StepId)?.Attempts;
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(question.Text));
        return $"{question.StepId}-{attempt}-{question.Round}-{Convert.ToHexStringLower(hash.AsSpan(0, 4))}";
    }
}
