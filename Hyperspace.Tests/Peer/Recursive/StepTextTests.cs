using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Tests.Recursive;

public class StepTextTests
{
    // The last two differ only in their second UTF-16 code unit.
    private static readonly string[] Symbols = ["a", "b", " ", "é", "🎈", "🎉"];

    [Fact]
    public void Edited_copy_of_the_input_is_stored_small_and_recovered_exactly()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            var symbols = random.GetItems(Symbols, 3000);
            var task = Begin($"\"{string.Concat(symbols)}\"", plan: null);
            for (var edits = random.Next(5); edits > 0; edits--)
            {
                symbols[random.Next(symbols.Length)] = "🎉";
            }

            var started = new TaskEvents.StepStarted(task.Steps[0].Step.Id, 1, null, $"[{seed},\"{string.Concat(symbols)}\"]", default);
            var bytes = TasksJournal.Format.ToBytes(StepText.Pack(task, started));
            Assert.InRange(bytes.Length, 1, 1500);
            Assert.Equal(started.Input, TaskState.Apply(task, (TaskEvent)TasksJournal.Format.FromBytes("task-step-started:1", bytes)).Steps[0].Input);
        }
    }

    // Journals hold positions in this form of a plan's inputs, so it must never change.
    [Fact]
    public void Stored_copy_from_a_plan_keeps_its_meaning()
    {
        var task = Begin("1", """{"steps": [{"id": "a", "taskType": "sum", "input": {"text": "Zo\u00eb <\n🎈", "n": 1.0}}]}""");
        var started = new TaskEvents.StepStarted("a", 1, null, "[]", default) { Copies = [new(1, "a", 0, 38)] };
        Assert.Equal("""[{"text":"Zoë <\n\uD83C\uDF88","n":1.0}]""", StepText.Unpack(task, started).Input);
    }

    private static TaskState Begin(string input, string? plan) =>
        TaskState.Apply(
            null,
            new TaskEvents.Begun(new("task_1"), new TaskRequest(input, "sum", plan, null, null, TimeSpan.FromHours(1)), Amount.MicroUsdc(1), default)
        );
}
