using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/certificates.md, and ingress.md, "What deploy reports". The ingress of these tests orders no certificates.
public sealed class UnservedRouteTests : IDisposable
{
    private const string Secure = "Port=auto\nRoute=https://a.test\n";
    private const string Plain = "Port=auto\nRoute=http://a.test\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("deploy")]
    [InlineData("start")]
    public void An_https_route_without_a_source_of_certificates_is_refused_with_a_line_that_works(string verb)
    {
        _fleet.Expect(1, $"{verb} {_fleet.Files(("web", Text("v1", Secure)))}").Says("or write Route=http://a.test");
        Assert.Empty(_fleet.Registry.Jobs);

        _fleet.Type($"{verb} {_fleet.Files(("web", Text("v1", Plain)))}");
    }

    [Fact]
    public void A_stored_https_route_scales_takes_a_secret_and_comes_back_but_its_changed_file_is_refused()
    {
        const string Stored = Secure + "Credential=key";
        _fleet.SetSecret("key", "one");
        string text = Text("v1", Stored);
        _fleet.Do(cancel => _fleet.User.CreateJobAsync("web@.service", new(UnitText.HashOf(text), text), TargetState.Inactive, cancel));

        _fleet.Type("scale web@ 1");
        _fleet.SetSecret("key", "two");
        _fleet.Expect(1, $"deploy {_fleet.Files(("web@", Text("v2", Stored)))}").Says("nothing can provide a certificate");
        _fleet.Type($"deploy {_fleet.Files(("web@", Text("v2", Plain)))}");
        _fleet.Type("rollback");

        Assert.Equal("web@1=v1", _fleet.Programs());
    }

    [Fact]
    public void A_route_without_an_ingress_fails_each_deploy_and_keeps_the_files()
    {
        string line = $"deploy -o json {_fleet.Files(("web", Text("v1", Plain)))}";
        _fleet.ShowsIngress = false;

        string first = _fleet.Expect(1, line);

        Assert.Matches("\"state\":\"halted\",\"error\":\"http://a.test does not work: no machine has an ingress", first);
        Assert.DoesNotContain("is done", first, StringComparison.Ordinal);
        Assert.Equal("web=v1", _fleet.Programs());
        _fleet.Expect(1, line).Says("no machine has an ingress");
    }
}
