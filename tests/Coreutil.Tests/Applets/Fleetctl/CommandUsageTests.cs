using System.IO.Pipes;
using Coreutil.Fleet.Api;
using Coreutil.Tests.Fleet;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl;

// fleetctl(1): a command line that cannot be meant ends before any change.
public sealed class CommandUsageTests
{
    [Theory]
    [InlineData("deploy", 2, "No files given")]
    [InlineData("deploy --adopt web", 1, "--adopt needs --app")]
    [InlineData("deploy --app a/b web", 1, "is no name for an application")]
    [InlineData("deploy --set APP=shop --set A=1 web", 1, "set it with --app")]
    [InlineData("deploy --set-file no-such.env web", 1, "--set-file no-such.env: no such file")]
    [InlineData("run a b", 2, "Give one service")]
    [InlineData("run a.timer", 2, "Give one service")]
    [InlineData("run a@", 2, "Give one service")]
    [InlineData("retry-certificate", 2, "One host")]
    [InlineData("maintenance on", 2, "Name the application")]
    [InlineData("maintenance --app a yes", 2, "on or off")]
    [InlineData("mark-done a b", 2, "One job")]
    [InlineData("logs", 2, "No units given")]
    [InlineData("exec web", 2, "then a command")]
    [InlineData("exec web --machine m1 sh", 2, "then a command")]
    [InlineData("secret set", 2, "Give the name of a secret")]
    [InlineData("secret set pw=hunter2", 2, "Give the name of a secret")]
    [InlineData("secret set pw", 1, "standard input is empty")]
    [InlineData("history --diff -o json", 1, "--diff prints text")]
    public async Task A_mistake_is_named(string line, int code, string words)
    {
        var screen = new Screen();

        Assert.Equal(code, await new FakeFleetApi().TypeAsync(line, screen.Context, TestContext.Current.CancellationToken));

        screen.Error.Says(words);
    }

    [Fact]
    public async Task An_empty_pipe_is_no_secret()
    {
        var screen = new Screen();
        using var pipe = new AnonymousPipeServerStream(PipeDirection.Out);
        using var reader = pipe.ClientSafePipeHandle;
        string path = $"/dev/fd/{pipe.GetClientHandleAsString()}";
        pipe.SafePipeHandle.Close();

        Assert.Equal(1, await new FakeFleetApi().TypeAsync($"secret set pw {path}", screen.Context, TestContext.Current.CancellationToken));

        screen.Error.Says("is empty");
    }

    [Fact]
    public async Task The_restart_of_a_stopped_application_is_no_success()
    {
        var (cluster, screen) = (new SketchedCluster(), new Screen());
        var web = cluster.Submit("a-web", "[Unit]\nDescription=web\n", app: "a");
        var api = new FakeFleetApi { Operations = cluster.Operations, Availability = Availability.Of(cluster.Registry) };
        api.Add(web.Name, "loaded", web.Unit.Text);

        Assert.Equal(1, await api.TypeAsync("restart --app a", screen.Context, TestContext.Current.CancellationToken));

        screen.Error.Says("has no launched service");
    }
}
