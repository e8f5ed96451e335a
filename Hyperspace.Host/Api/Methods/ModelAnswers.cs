using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Microsoft.Extensions.AI;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Turns a task into a model's request, and the model's answer into the task's result. This type is thread-safe.</summary>
internal sealed class ModelAnswers(ChosenModel model, Dto.RecursiveServeModel terms, AnswerSchema? schema, ProjectScope scope, Action<Dto.ModelTrouble> report)
{
    /// <summary>The time for which a request waits while its model is busy.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(10);

    private const int MaxAttempts = 2;

    public ChosenModel Model => model;

    /// <summary>Returns a task's result. Every failure is a rejection, because the model's client has already repeated what could succeed.</summary>
    public async Task<WorkerCommands.Complete> AnswerAsync(TaskAssigned task, CancellationToken cancellationToken)
    {
        if (!task.SessionId.IsPartOf(new(terms.SessionId)))
        {
            return Reject("This worker serves another session. Name a task type or another worker.");
        }

        var messages = CreateMessages(task);
        for (var attempt = 1; ; attempt++)
        {
            var answer = await model.CompleteAsync(messages, CreateOptions(task), cancellationToken);
            if (FindError(answer) is { } error)
            {
                return Reject(error);
            }

            var (output, mismatch) = Read(answer.Text.Trim());
            if (mismatch is null)
            {
                return new(task.WorkId, output, Error: null);
            }

            if (attempt == MaxAttempts)
            {
                return Reject($"The answer does not match the schema: {mismatch}");
            }

            messages.Add(new(ChatRole.Assistant, answer.Text));
            messages.Add(new(ChatRole.User, $"That does not match the schema: {mismatch} Reply only with the corrected JSON."));
        }

        WorkerCommands.Complete Reject(string error) => new(task.WorkId, Output: null, error) { IsRejected = true };
    }

    // A model tends to answer JSON with JSON, so a single value goes without its name.
    private static string FormatInput(TaskMessage message) =>
        message.Parts is [{ IsData: true } data] && StrictJson.ParseNode(data.Content) is JsonObject { Count: 1 } row
            ? JsonText.ToCell(row.GetAt(0).Value)
            : string.Join("\n\n", message.Parts.Select(part => part.Text ?? part.Content));

    private List<ChatMessage> CreateMessages(TaskAssigned task)
    {
        string[] parts = [terms.Prompt, schema?.Instruction ?? "", AgentLessons.FormatConventions(task.Lessons?.Texts ?? [])];
        var system = string.Join("\n\n", parts.Where(part => part.Length > 0));
        var user = new ChatMessage(ChatRole.User, FormatInput(task.Message));
        return system.Length > 0 ? [new(ChatRole.System, system), user] : [user];
    }

    private ModelRequestOptions CreateOptions(TaskAssigned task) =>
        new()
        {
            Timeout = TimeSpan.FromMilliseconds(terms.Model.TimeoutMs),
            MaxWait = MaxWait,
            RaisesLimit = true,

            // JSON mode allows only objects.
            ResponseFormat = schema is { Members.Length: > 0 } ? ChatResponseFormat.Json : null,
            Routing = new() { Scope = scope, SessionId = task.SessionId.Value },
            OnWait = (fault, _) => report(new(ChosenModel.ToRefusal(fault).ToErrorText(), Waits: true)),
        };

    private string? FindError(Completion answer)
    {
        if (answer.Fault is { } fault)
        {
            var refusal = ChosenModel.ToRefusal(fault);
            if (!ChosenModel.ConcernsPrompt(fault))
            {
                report(new(refusal.ToErrorText(), Waits: false));
            }

            return refusal.Message;
        }

        return answer switch
        {
            { IsCutOff: true } => "The model's output limit cut off the answer. Ask for a shorter answer, or use another model.",
            _ when string.IsNullOrWhiteSpace(answer.Text) => "The model's answer is empty. Tell it in the prompt what to answer in such a case.",
            _ => null,
        };
    }

    /// <summary>Returns an answer as JSON, or the first reason that it does not match the schema.</summary>
    private (string? Output, string? Mismatch) Read(string text)
    {
        if (schema is null)
        {
            return (MessagePart.FromText(AnswerText.RemoveFence(text)).Content, null);
        }

        var values = AnswerText.ListValues(text).ToList();
        var match = values.Find(json => schema.FindMismatch(json) is null);
        return match is null ? (null, schema.FindMismatch(values[0])) : (match, null);
    }
}
