using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class UserCommand
{
    public static Command Create() => new("user", "list and change the users")
    {
        new Verb("add", "NAME[:PASSWORD]", "add a user", AddAsync)
        {
            Interactive(),
            Flag.Text("new-user-password", "the password"),
            Flag.Switch("no-password", "only a certificate can name this user"),
        },
        new Verb("delete", "NAME", "delete a user", DeleteAsync),
        new Verb("get", "NAME", "print the roles of a user", GetAsync) { Flag.Switch("detail", "also print their rights") },
        new Verb("list", "", "list the users", ListAsync),
        new Verb("passwd", "NAME", "change a password", ChangePasswordAsync) { Interactive() },
        new Verb("grant-role", "NAME ROLE", "give a role to a user", GrantAsync),
        new Verb("revoke-role", "NAME ROLE", "take a role from a user", RevokeAsync),
    };

    private static Option Interactive() => Flag.Switch("interactive", "ask twice for the password. If false, read one line", "true");

    private static async Task AddAsync(Call call)
    {
        var request = new AuthUserAddRequest
        {
            Name = call.Words[0],
            Password = call.Given.Text("new-user-password"),
            Options = new() { NoPassword = call.Given.IsOn("no-password") },
        };
        if (request is { Password: "", Options.NoPassword: false })
        {
            string[] parts = request.Name.Split(':', 2);
            request.Name = parts[0];
            request.Password = parts is [_, var joined] ? joined : await ReadPasswordAsync(call);
        }

        await call.ChangeAsync("Auth/UserAdd", request, $"User {request.Name} created");
    }

    private static Task DeleteAsync(Call call) =>
        call.ChangeAsync("Auth/UserDelete", new AuthNameRequest { Name = call.Words[0] }, $"User {call.Words[0]} deleted");

    private static Task ListAsync(Call call) =>
        call.ShowAsync("Auth/UserList", new EmptyRequest(), AuthUserListResponse.Parser, list => list.Users);

    private static async Task GetAsync(Call call)
    {
        string name = call.Words[0];
        var user = await call.AskAsync("Auth/UserGet", new AuthNameRequest { Name = name }, AuthRoleListResponse.Parser);
        if (!call.Given.IsOn("detail"))
        {
            call.Print(user, [$"User: {name}", string.Join(' ', user.Roles.Prepend("Roles:"))]);
            return;
        }

        call.Printer.Say($"User: {name}");
        foreach (string role in user.Roles)
        {
            call.Printer.Say("");
            await RoleCommand.ShowAsync(call, role);
        }
    }

    private static async Task ChangePasswordAsync(Call call)
    {
        var request = new AuthUserChangePasswordRequest { Name = call.Words[0], Password = await ReadPasswordAsync(call) };
        await call.ChangeAsync("Auth/UserChangePassword", request, "Password updated");
    }

    private static Task GrantAsync(Call call)
    {
        var request = new AuthUserGrantRoleRequest { User = call.Words[0], Role = call.Words[1] };
        return call.ChangeAsync("Auth/UserGrantRole", request, $"Role {request.Role} is granted to user {request.User}");
    }

    private static Task RevokeAsync(Call call)
    {
        var request = new AuthUserRevokeRoleRequest { Name = call.Words[0], Role = call.Words[1] };
        return call.ChangeAsync("Auth/UserRevokeRole", request, $"Role {request.Role} is revoked from user {request.Name}");
    }

    private static async Task<string> ReadPasswordAsync(Call call)
    {
        var (context, name) = (call.Context, call.Words[0]);
        bool asks = call.Given.IsOn("interactive");
        string password = asks
            ? await PasswordPrompt.AskAsync(context, $"Password of {name}: ", call.Cancel)
            : (await PasswordPrompt.ReadLineAsync(context.OpenBytes().Input, call.Cancel)).TrimStart('\uFEFF').Trim();
        if (password.Length == 0)
        {
            throw Failure.BadArguments("empty password");
        }

        if (asks && password != await PasswordPrompt.AskAsync(context, $"Type password of {name} again for confirmation: ", call.Cancel))
        {
            throw Failure.BadArguments("given passwords are different");
        }

        return password;
    }
}
