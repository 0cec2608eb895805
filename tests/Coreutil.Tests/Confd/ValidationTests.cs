using Coreutil.Confd;

namespace Coreutil.Tests.Confd;

public sealed class ValidationTests : IDisposable
{
    private readonly Workshop _workshop = new();

    public void Dispose() => _workshop.Dispose();

    [Fact]
    public void A_valid_configuration_causes_no_message()
    {
        _workshop.Resource("a", "{{getv \"/k\"}}", "mode = \"0600\"\ncheck_cmd = \"true {{.src}}\"");

        Assert.Equal(0, Run(""));
        Assert.Empty(_workshop.Log);
    }

    [Fact]
    public void One_fault_causes_a_failure()
    {
        Assert.Equal(1, Run("nods = []"));
        Assert.Single(_workshop.Log);
    }

    [Fact]
    public void The_key_for_the_API_of_etcd_is_known() => Assert.Equal(0, Run("etcd_api = \"v3\""));

    [Fact]
    public void All_faults_are_reported_together()
    {
        _workshop.Resource("a", "{{nope}}");
        _workshop.Resource("b", "", "mode = \"rw\"");
        _workshop.Resource("c", "", "check_cmd = \"{{\"\nownr = 1");
        _workshop.Resource("d", "", "owner = \"nobody at all\"");
        File.WriteAllText(_workshop["conf.d/e.toml"], "[template]\nsrc = \"a.tmpl\"\n");
        _workshop.Resource("f", "");
        File.Delete(_workshop["templates/f.tmpl"]);
        File.WriteAllText(_workshop["partials/p"], "{{nope}}");

        Assert.Equal(1, Run("nods = []\nnodes = []"));

        Assert.Equal(
            [
                $"{_workshop["confd.toml"]}: unknown key nods in line 1, did you mean nodes?",
                $"{_workshop["conf.d/a.toml"]}: Unable to process template {_workshop["templates/a.tmpl"]}, template: a.tmpl:1: function \"nope\" not defined",
                $"{_workshop["conf.d/b.toml"]}: strconv.ParseUint: parsing \"rw\": invalid syntax",
                $"{_workshop["conf.d/c.toml"]}: unknown key ownr in line 6, did you mean owner?",
                $"{_workshop["conf.d/c.toml"]}: template: checkcmd:1: unclosed action",
                $"{_workshop["conf.d/d.toml"]}: unknown user nobody at all (not in /etc/passwd)",
                $"{_workshop["conf.d/e.toml"]}: no dest",
                $"{_workshop["conf.d/e.toml"]}: Unable to process template {_workshop["templates/a.tmpl"]}, template: a.tmpl:1: function \"nope\" not defined",
                $"{_workshop["conf.d/f.toml"]}: Missing template: {_workshop["templates/f.tmpl"]}",
                "partial p: template: p:1: function \"nope\" not defined",
            ],
            _workshop.Log);
    }

    [Fact]
    public void All_mistakes_of_one_resource_are_reported()
    {
        File.WriteAllText(_workshop["templates/a"], "{{if}}");
        File.WriteAllText(
            _workshop["conf.d/a.toml"],
            "[template]\nsrc = 'a'\nkeys = '/'\nbackup = true\nwait = 'x'\nmode = 'rw'\nowner = 'u?'\ngroup = 'g?'\ncheck_cmd = '{{'");

        Assert.Equal(1, Run(""));

        string[] mistakes =
            ["template.keys", "wait \"x\"", "template.backup", "no dest", "\"rw\"", "user u?", "group g?", "value for if", "checkcmd"];
        Assert.Equal(mistakes.Length, _workshop.Log.Count);
        Assert.All(mistakes.Zip(_workshop.Log), pair => Assert.Contains(pair.First, pair.Second, StringComparison.Ordinal));
    }

    [Fact]
    public void A_dest_that_is_a_directory_is_a_fault()
    {
        _workshop.Resource("partials", "");

        Assert.Equal(1, Run(""));
        Assert.EndsWith("is a directory: add the name of the file", Assert.Single(_workshop.Log), StringComparison.Ordinal);
    }

    private int Run(string toml)
    {
        File.WriteAllText(_workshop["confd.toml"], toml);
        return new Validation(_workshop.Settings, ConfdToml.Load(_workshop["confd.toml"]), _workshop).Run();
    }
}
