using Coreutil.Etcd.Client.Copying;
using Coreutil.Etcd.Client.Grpc;

namespace Coreutil.Tests.Etcd.Client.Copying;

// Each word is a property of a store. No request is sent.
public sealed class TargetCheckTests : IDisposable
{
    private readonly RpcClient _client =
        new(new() { Endpoints = [new("unix:///none")], Username = "root", Password = "" }, TimeSpan.Zero, new SteppedTime());

    public void Dispose() => _client.Dispose();

    [Theory]
    [InlineData("/a /b", "/a", true)]
    [InlineData("/a", "/a /b", false)]
    [InlineData("/a", "logins", false)]
    [InlineData("/a logins guest", "logins", true)]
    [InlineData("/a logins guest", "upstream", false)]
    [InlineData("/a guest", "", true)]
    [InlineData("/a guest", "logins", false)]
    public async Task A_target_needs_each_protected_key_or_logins_without_guests(string source, string target, bool isRefused)
    {
        var check = TargetCheck.DemandProtectionAsync(StoreOf(source), StoreOf(target), TestContext.Current.CancellationToken);

        Assert.Equal(isRefused ? typeof(CopyException) : null, (await Record.ExceptionAsync(() => check))?.GetType());
    }

    [Fact]
    public void Root_gets_no_empty_password() =>
        Assert.Throws<CopyException>(() => TargetCheck.DemandLogin(StoreOf("logins"), StoreOf("")));

    private Store StoreOf(string properties)
    {
        string[] words = properties.Split(' ');
        var accounts = new Accounts(words.Contains("logins"), words.Contains("guest") ? new() { ["guest"] = [] } : [], []);
        var protectedKeys = words.Where(word => word.StartsWith('/'));
        return new(_client, Revision: 1, words.Contains("upstream") ? null : new() { ProtectedKeys = { protectedKeys } }, accounts);
    }
}
