using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet.Certificates;

// docs/reference/certificates.md
public sealed class ContactTests
{
    [Theory]
    [InlineData("admin@Example.COM", "example.com is reserved")]
    [InlineData("root@host", "not a public domain")]
    [InlineData("me@shop.local", "not a public domain")]
    [InlineData("me@10.0.0.1", "not a public domain")]
    [InlineData("mü@shop.org", "outside ASCII")]
    [InlineData("me@myexample.com", "^$")]
    public void A_contact_that_Lets_Encrypt_refuses_is_accepted_with_a_warning(string email, string warning) =>
        Assert.Matches(warning, IngressConfig.Of(new Dictionary<string, string> { ["acme_email"] = email }).FindRefusedContact() ?? "");

    [Theory]
    [InlineData("", "", true)]
    [InlineData("FLEET_ACME_URL=https://127.0.0.1/dir", "", false)]
    [InlineData("", "acme_url=https://127.0.0.1/dir", false)]
    public void Setup_does_not_warn_on_a_machine_with_another_CA(string variables, string file, bool warns)
    {
        var flags = new Dictionary<string, string> { ["acme_email"] = "admin@example.com" };

        Assert.Equal(warns, new HostSettings("", variables, file).FindIngressMistake(flags) is not null);
    }
}
