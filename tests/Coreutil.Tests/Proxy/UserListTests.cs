using Coreutil.Proxy.Sites;

namespace Coreutil.Tests.Proxy;

// docs/reference/sites.md, "Passwords".
public sealed class UserListTests
{
    [Theory]
    [InlineData(":hush", "is not USER:PASSWORD")]
    [InlineData("bob:hush\uFFFD", "is not UTF-8")]
    [InlineData("b\0o\0b\0:\0h\0", "is not UTF-8")]
    [InlineData("bob:$$2y$$05$$hush", "Compose file")]
    [InlineData("bob:{SHA}hush", "another hash")]
    [InlineData("bob:$6$hush", "another hash")]
    [InlineData("bob:$argon2id$hush", "another hash")]
    [InlineData("bob:$2y$05$hush", "another hash")]
    public void One_bad_line_admits_nobody_and_is_named_without_its_text(string line, string reason)
    {
        var users = new UserList($"ann:1\n{line}\ncy:3");

        Assert.True(users.IsEmpty);
        Assert.Matches($"^line 2 .*{reason}", users.Error);
        Assert.DoesNotMatch("hush", users.Error);
    }

    [Theory]
    [InlineData("ann:$$money")]
    [InlineData("  # team\rann:1")]
    [InlineData("ann:1\nAnn:2")]
    [InlineData("ann:$2b$14$.....................................................")]
    public void An_unusual_list_is_valid(string text) => Assert.False(new UserList(text).IsEmpty);
}
