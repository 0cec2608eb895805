using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;

namespace Coreutil.Tests.Supervisor.Exec;

// systemd.exec(5), DynamicUser=.
public sealed class DynamicUsersTests : IDisposable
{
    private const int Numbers = 4336;

    /// <summary>These names have the same preferred number as "a" and "b".</summary>
    private const string LikeA = "a1250";
    private const string LikeB = "b6320";

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private DynamicUsers _users;

    public DynamicUsersTests() => _users = Create();

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void The_same_name_has_the_same_number_and_another_name_has_another()
    {
        var first = _users.FindOrMake("a", []);

        Assert.InRange(first.Id, 61184u, 65519u);
        Assert.Equal(first, _users.FindOrMake("a", []));
        Assert.NotEqual(first.Id, _users.FindOrMake(LikeA, []).Id);
    }

    // After a crash of unitd a second service once got the number of the first one, which was still running.
    [Fact]
    public void A_number_stays_reserved_after_a_crash_while_a_directory_belongs_to_it()
    {
        string state = Directory.CreateDirectory(Path.Combine(_directory, "state")).FullName;
        uint kept = _users.FindOrMake("a", [state]).Id;
        uint gone = _users.FindOrMake("b", [Path.Combine(_directory, "nowhere")]).Id;

        _users = Create();

        Assert.NotEqual(kept, _users.FindOrMake(LikeA, []).Id);
        Assert.Equal(kept, _users.FindOrMake("a", [state]).Id);
        Assert.Equal(gone, _users.FindOrMake(LikeB, []).Id);
    }

    // The service has ended, but another service must not be able to read its files.
    [Fact]
    public void A_number_is_released_with_the_service_and_its_directories()
    {
        string state = Directory.CreateDirectory(Path.Combine(_directory, "state")).FullName;
        uint id = _users.FindOrMake("a", [state]).Id;

        _users.Release("a");
        Assert.NotEqual(id, _users.FindOrMake(LikeA, []).Id);
        _users.Release(LikeA);
        Directory.Delete(state);
        _users.Release("a");

        Assert.Equal(id, _users.FindOrMake(LikeA, []).Id);
    }

    // Two services may share one user, and the second one may have no directory.
    [Fact]
    public void A_number_stays_reserved_while_any_service_of_its_user_has_a_directory()
    {
        string state = Directory.CreateDirectory(Path.Combine(_directory, "state")).FullName;
        uint id = _users.FindOrMake("a", [state]).Id;
        Assert.Equal(id, _users.FindOrMake("a", [Path.Combine(_directory, "nowhere")]).Id);

        _users.Release("a");
        Assert.NotEqual(id, _users.FindOrMake(LikeA, []).Id);
        _users = Create();

        Assert.Equal(id, _users.FindOrMake("a", []).Id);
    }

    [Fact]
    public void A_number_in_use_is_never_assigned()
    {
        File.WriteAllLines(Path.Combine(_directory, "passwd"), Enumerable.Range(0, Numbers - 1).Select(user => $"u{user}:x:{61184 + user}:0::/:/bin/sh"));

        Assert.Equal(61184u + Numbers - 1, _users.FindOrMake("a", []).Id);
        Assert.Contains("no number is free", Assert.Throws<IOException>(() => _users.FindOrMake("b", [])).Message, StringComparison.Ordinal);
    }

    private DynamicUsers Create() => new(Path.Combine(_directory, "users"), new UserDatabase(Path.Combine(_directory, "passwd"), "/nowhere"));
}
