using Coreutil.Fleet.Api;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Api;

public sealed class ProcessListTests
{
    [Theory]
    [InlineData("└─12")]
    [InlineData("├─  12")]
    [InlineData("│ └─12")]
    [InlineData("`-12")]
    [InlineData("| |-12")]
    [InlineData("‣ 12")]
    public void Only_the_command_lines_leave_a_status(string branch)
    {
        const string Header = "● 1 a\n   Main PID: 12 (agent)\n     CGroup: /a.service\n";

        Assert.Equal(Status("(hidden)"), ProcessList.HideCommandLines(Status("\"agent: hunter2\" -r hunter2")));

        string Status(string command) => $"{Header}             ├─inner\n             {branch} {command}\n\n 3 lines\n";
    }

    [Theory]
    [InlineData("web.service", "m1", false)]
    [InlineData("web.service", "m2", true)]
    [InlineData("web.service", "m3", true)]
    [InlineData("web.service", "silent", true)]
    [InlineData("destroyed.service", "m1", true)]
    public void A_machine_that_may_run_another_file_may_show_secrets(string unit, string machine, bool mayShow)
    {
        var cluster = new SketchedCluster();
        cluster.Run("web", Text("old", "Credential=pw"), on: "m2");
        var web = cluster.Run("web", Text("new"), on: "m1");
        cluster.Publish(web, "active", "running", on: "m3");
        cluster.Set(web with { Exceptions = web.Exceptions.Add("m3", "next") });

        Assert.Equal(mayShow, ProcessList.MayShowSecrets(cluster.Registry, unit, machine));
    }
}
