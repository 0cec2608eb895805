namespace Coreutil.FunctionalTests;

/// <summary>coreos-cloudinit in a root directory whose only programs are those of BusyBox, as on Alpine.</summary>
public sealed class BusyBoxCloudInitTests : IDisposable
{
    private const string KeysOfAnn = "users: [{name: ann, ssh_authorized_keys: [ssh-ed25519 AAAA ann]}]";

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_user_gets_keys_and_the_host_gets_its_name()
    {
        var outcome = await RunAsync($"hostname: alp\n{KeysOfAnn}", """
            coreos-cloudinit --from-file /user-data && coreos-cloudinit --from-file /user-data
            hostname; cd /home/ann; stat -c "%a %u %g" .ssh .ssh/authorized_keys; cat .ssh/authorized_keys
            """);

        Assert.Equal("alp\n700 1000 100\n600 1000 100\nssh-ed25519 AAAA ann\n", outcome.Of("coreos-cloudinit"));
    }

    // The group of root may write the file too, so the test fails if any right of root remains.
    [Theory]
    [InlineData("ln -s /etc/ssh .ssh")]
    [InlineData("mkdir .ssh; ln -s /etc/ssh/authorized_keys .ssh/")]
    [InlineData("mkdir .ssh; ln /etc/ssh/authorized_keys .ssh/")]
    [InlineData("mkdir .ssh; ln -s /etc/ssh .ssh/authorized_keys.d")]
    public async Task A_link_of_a_user_does_not_redirect_the_keys(string link)
    {
        var outcome = await RunAsync(KeysOfAnn, $"""
            mkdir -m 775 /etc/ssh; touch /etc/ssh/authorized_keys; chmod 664 /etc/ssh/authorized_keys
            cd /home/ann; {link}
            coreos-cloudinit --from-file /user-data || echo failed; cat /etc/ssh/*
            """);

        Assert.Equal("failed\n", outcome.Output);
        Assert.Contains("cannot write keys as user ann: permission denied for '/home/ann/.ssh/", outcome.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_image_needs_no_program_and_its_links_stay_inside_it()
    {
        var outcome = await RunAsync(KeysOfAnn, """
            mkdir -p /root/image/etc /root/image/var; chmod 700 /root; cd /root/image
            cp /etc/passwd etc/; cp -a /home var/; ln -s /var/home home
            coreos-cloudinit --from-file /user-data --root .; find /root /home -name authorized_keys
            """);

        Assert.Equal("/root/image/var/home/ann/.ssh/authorized_keys\n", outcome.Of("coreos-cloudinit"));
    }

    // The image has no /dev, and the new file of keys is staged below a random name.
    [Fact]
    public async Task A_key_that_leaves_the_text_leaves_the_image()
    {
        var outcome = await RunAsync(KeysOfAnn, """
            mkdir -p /image/etc; cp /etc/passwd /image/etc/; cp -a /home /image/
            coreos-cloudinit --from-file /user-data --root /image
            cd /image/home/ann/.ssh; echo mine >>authorized_keys; echo '#cloud-config' >/user-data
            coreos-cloudinit --from-file /user-data --root /image; stat -c "%a %u" authorized_keys; cat authorized_keys
            """);

        Assert.Equal("600 1000\nmine\n", outcome.Of("coreos-cloudinit"));
    }

    [Fact]
    public async Task A_new_user_names_the_package_that_it_needs()
    {
        var outcome = await RunAsync("users: [{name: bob}]", "coreos-cloudinit --from-file /user-data");

        Assert.Equal(1, outcome.ExitCode);
        Assert.Contains("user bob: a new user needs useradd", outcome.Error, StringComparison.Ordinal);
        Assert.Contains("install the package shadow", outcome.Error, StringComparison.Ordinal);
    }

    private async Task<Outcome> RunAsync(string config, string script)
    {
        Assert.SkipUnless(Environment.UserName == "root" && File.Exists("/bin/busybox"), "needs root and busybox-static");
        await File.WriteAllTextAsync(_directory["user-data"], $"#cloud-config\n{config}\n", TestContext.Current.CancellationToken);
        await File.WriteAllTextAsync(_directory["script"], script, TestContext.Current.CancellationToken);
        return await Published.RunAsync("unshare", ["--mount", "--uts", "--net", "bash", "-ec", $"""
            cd '{_directory.Path}'; umask 022; chmod 755 .
            mkdir -p bin dev etc proc home/ann; chown 1000:100 home/ann
            echo ann:x:1000:100::/home/ann:/bin/sh >etc/passwd
            cp /bin/busybox '{Published.Binary}' bin/; ln -s coreutil bin/coreos-cloudinit
            mknod dev/urandom c 1 9; mknod dev/null c 1 3; mount -t proc proc proc
            /usr/sbin/chroot . /bin/busybox --install -s /bin
            PATH=/bin exec /usr/sbin/chroot --groups=0 . /bin/sh -e /script
            """]);
    }
}
