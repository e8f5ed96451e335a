using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Records recent answers in memory, so that a resent answer, such as "yes", is not applied to the task's next question.</summary>
internal sealed class A2aAnswerHistory
{
    private const int MaxAnswers = 1000;

    private readonly Lock _gate = new();
    private readonly BoundedDictionary<string, int> _questionsVersions = new(MaxAnswers);

    /// <summary>
    /// Returns whether the message was already sent for an earlier question of the task. Otherwise, records the message if the task requires input.
    /// </summary>
    public bool IsResent(JsonElement message, TaskView task)
    {
        if (message.FindString("messageId") is not { Length: >= A2aTaskSubmission.MinUniqueIdLength } id)
        {
            return false;
        }

        var key = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes($"{task.Id}\n{id}\n{message.FindMember("parts")}")));
        lock (_gate)
        {
            if (_questionsVersions.TryGetValue(key, out var version))
            {
                // If the question is still open, the first attempt had no effect.
                return version != task.QuestionsVersion;
            }

            if (task.Status == WorkStatus.InputRequired)
            {
                _questionsVersions[key] = task.QuestionsVersion;
            }

            return false;
        }
    }
}
