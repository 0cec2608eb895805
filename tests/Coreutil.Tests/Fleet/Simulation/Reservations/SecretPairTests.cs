using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

// docs/reference/admission.md, "Secrets".
public sealed class SecretPairTests : IDisposable
{
    private const string Site = "Port=auto\nRoute=http://a.test\nRoutePassword=s";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(Site)]
    [InlineData("Port=auto\nRoute=https://a.test\nRouteCertificate=s")]
    [InlineData("Backup=s")]
    [InlineData("CredentialEnvironmentFile=s")]
    [InlineData("Fetch=https://a.invalid/a sha256:0000000000000000000000000000000000000000000000000000000000000000 login=s")]
    public void An_invalid_pair_is_refused_whichever_half_comes_last(string use)
    {
        const string Value = "just ä password";
        string file = _fleet.Files(("web", Text("v", use, "StateDirectory=web\n")));
        _fleet.SetSecret("s", Value);

        _fleet.Expect(1, $"deploy {file}").Says("could not use this value of s");
        _fleet.Expect(1, $"start {file}").Says("could not use this value of s");
        Assert.Empty(_fleet.Registry.Jobs);

        _fleet.Type("secret rm s");
        _fleet.Type($"load --no-block {file}");
        Assert.DoesNotContain(Value, _fleet.SetSecret("s", Value, code: 1), StringComparison.Ordinal);
        Assert.Empty(_fleet.Registry.Secrets);
    }

    [Fact]
    public void A_pair_that_is_invalid_already_gets_only_notes()
    {
        _fleet.SetSecret("s", "word");
        _fleet.Start(Text("v1", Site), "web");

        _fleet.Type($"deploy {_fleet.Files(("web", Text("v2", Site)))}").Says("Note: RoutePassword= of web.service could not");
        _fleet.SetSecret("s", "other").Says("Note: RoutePassword=");
        _fleet.SetSecret("s", "ann: word").Says("has a blank beside a colon");
        _fleet.SetSecret("s", "").Says("closed to everybody");
        _fleet.SetSecret("s", "word", code: 1);
    }

    [Theory]
    [InlineData("bob:word", 0)]
    [InlineData("word", 1)]
    public void A_dry_run_judges_the_value_and_stores_nothing(string value, int code)
    {
        _fleet.SetSecret("s", "ann:word");
        _fleet.Start(Text("v1", Site), "web");

        _fleet.Expect(code, $"secret set --dry-run s {_fleet.Write("value", value)}");

        Assert.Single(_fleet.Registry.Secrets["s"].Times);
    }

    [Fact]
    public void Several_values_are_set_together_or_not_at_all()
    {
        _fleet.SetSecret("old", "one");
        _fleet.Release(("web", Text("v1", "CredentialEnvironment=A=old")));
        _fleet.Type($"start --no-block {_fleet.Files(("late", Text("late", "Credential=new")))}");
        var before = _fleet.Registry.CurrentSecret("old");

        _fleet.Expect(1, Both("t\0wo"));
        var aborted = _fleet.Begin($"{Both("two")} --wait 1h");
        _fleet.Pass(10);
        _fleet.Type("rollback --abort");
        Assert.Equal(1, _fleet.End(aborted));
        aborted.Screen.Error.Says("Secret new is not set.");
        Assert.Equal(before, Assert.Single(_fleet.Registry.Secrets).Value.Current);

        _fleet.Type(Both("two"));
        Assert.NotNull(_fleet.Registry.CurrentSecret("new"));
        Assert.Equal("a-web=v1 late=late", _fleet.Programs());

        string Both(string value) => $"secret set new {_fleet.Write("new", "n")} old {_fleet.Write("old", value)}";
    }

    [Fact]
    public void A_secret_stays_while_a_restore_may_need_it()
    {
        _fleet.SetSecret("s", "one");
        _fleet.Release(("web", Text("v1", "Credential=s")));
        _fleet.Hold(_fleet.Deploy("a", ("web", Text("v2"))));

        var removal = _fleet.Waits("secret rm s", "has reserved the secret s");

        _fleet.Type("rollback --app a");
        Assert.Equal(1, _fleet.End(removal));
    }
}
