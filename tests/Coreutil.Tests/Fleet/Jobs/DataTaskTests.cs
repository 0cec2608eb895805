using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Tests.Fleet.Jobs;

public sealed class DataTaskTests
{
    [Fact]
    public void The_same_step_of_another_run_is_a_new_order()
    {
        var task = new DataTask("1", DataAction.Backup, "db.service", ["state:db"]);

        Assert.Equal(task, task with { Data = ["state:db"] });
        Assert.NotEqual(task, task with { Id = "2" });
    }

    [Fact]
    public void An_answer_with_null_in_a_list_is_not_whole()
    {
        DataResult[] answers = [new() { SetAside = [null!] }, new() { Warnings = [null!] }, new() { Snapshots = [null!] }];

        Assert.All(answers, answer => Assert.False(answer.IsWhole));
    }
}
