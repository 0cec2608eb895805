using Coreutil.Fleet.Containers;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Containers;

// Finds the container of a unit in its text. The flags are those of "docker run --help" of 20.10 and 28.2, parsed like Go's pflag.
public sealed class UnitContainerTests
{
    [Theory]
    [InlineData("/usr/bin/docker run --name %p-%i -P team/shop:latest", "app-80")]
    [InlineData("/usr/bin/docker run --rm --name app%i -p ${COREOS_PRIVATE_IPV4}:%i:80 team/shop", "app80")]
    [InlineData("/usr/bin/docker run -P team/shop:latest", null)] // Docker makes a name up
    [InlineData("/usr/bin/docker run --name=app-%i image", "app-80")]
    [InlineData("docker run --name one --name two image", "two")] // the last one counts
    [InlineData("docker run image --name mine", null)] // flags after the image belong to the program
    [InlineData("docker run --rm -it --name app image", "app")]
    [InlineData("docker run -itp 80:80 --name app image", "app")] // the last of several joined flags takes the next word as its value
    [InlineData("docker run -p80:80 -e A=--name -v /a:/b --name app image", "app")]
    [InlineData("docker run -e --name --name app image", "app")] // a value may look like a flag
    [InlineData("docker run --rm=false --sig-proxy=true --name app image", "app")]
    [InlineData("docker run --privileged --net host --label a=b --init --name app image", "app")]
    [InlineData("docker run --future-option value --name app image", "app")] // an unknown flag is assumed to take a value
    [InlineData("docker run -- --name app", null)]
    [InlineData("docker run --name", null)]
    [InlineData("docker run --name a image", null)] // Docker requires two characters
    [InlineData("docker run --name -app image", null)]
    [InlineData("docker run --name ../x image", null)]
    [InlineData("docker -D -H unix:///s.sock --tlsverify --config /c run --name app image", "app")]
    [InlineData("docker --host=tcp://h:1 --log-level debug run --name app image", "app")]
    [InlineData("docker container run --name app image", "app")]
    [InlineData("docker create --name app image", "app")]
    [InlineData("docker start -a app", "app")]
    [InlineData("docker start --attach --detach-keys ctrl-x app other", "app")]
    [InlineData("docker start", null)]
    [InlineData("docker stop app", null)]
    [InlineData("docker pull app", null)]
    [InlineData("docker", null)]
    [InlineData("-/opt/bin/docker run --name app image", "app")]
    [InlineData("- /opt/bin/docker run --name app image", "app")] // many fleet units have this blank
    [InlineData("/usr/bin/dockerd --name app", null)]
    [InlineData("/bin/echo docker run --name app image", null)]
    [InlineData("/usr/bin/env FOO=docker /usr/bin/docker run --name app image", "app")]
    [InlineData("/usr/bin/sudo docker run --name app image", "app")]
    [InlineData("/bin/sh -c 'docker run --name %p-%i -P image'", "app-80")]
    [InlineData("/bin/bash -ec \"docker rm -f app; exec docker run --name app image\"", "app")]
    [InlineData("/bin/bash -l -c 'if true; then FOO=1 docker run --name \"app\" image; fi'", "app")]
    [InlineData("/bin/sh -c 'CID=$$(docker run -d --name app image) && docker wait app'", "app")]
    [InlineData("/bin/sh -c 'docker pull image && docker start -a app || exit 1'", "app")]
    [InlineData("/bin/sh -c 'docker run --name app-$$(hostname) image'", null)] // only the shell knows
    [InlineData("/bin/sh -c 'echo \"docker run --name app image\"'", null)]
    [InlineData("/bin/sh script.sh -c 'docker run --name app image'", null)] // the script's own arguments
    [InlineData("docker run --name ${NAME}-%i image", "shop-80")]
    [InlineData("docker run $OPTIONS --name app image", "app")] // the variable may contain flags
    [InlineData("docker run --name ${ELSEWHERE} image", null)]
    [InlineData("docker run --name ${NAME}-${ELSEWHERE} image", null)]
    [InlineData("docker run --name $ELSEWHERE image", null)] // the variable may not contain the image
    [InlineData("docker run -e $ELSEWHERE --name app image", "app")]
    [InlineData("docker run ${IMAGE} --name app", null)] // this form is always one word, so it is the image
    [InlineData("/bin/sh -c 'docker run --name $NAME image'", "shop")] // what systemd leaves, the shell fills in
    [InlineData("/bin/sh -c 'IP=$(hostname -i) docker run -e HOST=$(hostname -f) -e \"B=`id`\" --name app image'", "app")]
    [InlineData("/bin/sh -c 'echo a#b; # docker run --name app image'", null)]
    [InlineData("/bin/bash -o pipefail --login -ec 'docker run --name app image | tee log'", "app")]
    [InlineData("/usr/bin/sudo -E docker run --name app image", "app")]
    [InlineData("/usr/bin/env -i A=b docker run --name app image", "app")]
    [InlineData("docker run -v --name image", null)] // --name is the value of -v
    [InlineData("@/usr/bin/docker shown run --name app image", "app")]
    [InlineData("/bin/sh -c 'docker run -d --name $(docker", null)]
    [InlineData("/bin/sh -c 'echo $(docker run -d --name app image'", "app")] // not closed
    [InlineData(":/usr/bin/docker run --name ${NAME} image", null)] // no substitution
    [InlineData("docker run --name x'y image", null)] // systemd ignores a line with an unbalanced quote
    public void A_command_contains_the_name_of_its_container(string command, string? container)
    {
        Assert.Equal(container, NameOf($"[Service]\nEnvironment=NAME=shop\nExecStart={command}\n"));
    }

    [Theory]
    [InlineData("ExecStartPre=/usr/bin/docker create --name made image\nExecStart=/usr/bin/docker start -a main\n", "main")] // the main command first
    [InlineData("ExecStartPre=/usr/bin/docker run -d --name made image\nExecStart=/usr/bin/docker logs -f made\n", "made")]
    [InlineData("ExecStart=/usr/bin/docker run --name old image\nExecStart=\nExecStart=/bin/sleep 1\n", null)] // an empty assignment starts anew
    [InlineData("ExecStart=/usr/bin/docker pull image ; /usr/bin/docker run --name app image\nType=oneshot\n", "app")]
    [InlineData("ExecStop=/usr/bin/docker run --name app image\n", null)]
    public void The_main_command_has_priority_over_those_before_and_after_it(string lines, string? container)
    {
        Assert.Equal(container, NameOf($"[Service]\n{lines}"));
    }

    // A sidekick asks docker and etcd about the container of another unit.
    [Fact]
    public void A_sidekick_has_no_container() =>
        Assert.Null(NameOf("[Service]\nExecStart=/bin/sh -c 'while true; do etcdctl set /services/app \"$(docker port app80 80)\" --ttl 60; sleep 45; done'\n"));

    private static string? NameOf(string text) => UnitContainer.Find(
        "app@80.service", Assert.IsType<UnitFileResult.Parsed>(UnitFileParser.Parse(text)).File, new() { HostName = "host" })?.Name;
}
