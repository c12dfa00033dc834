use std::env::var;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = vortexnetfs::Client::connect(&var("VORTEX_ADDRESSES")?, &var("VORTEX_ACCESS_KEY")?)?;
    client.write("/hello.tmp", "Hello, moon!\n")?;
    client.rename("/hello.tmp", "/hello.txt")?;
    std::io::copy(&mut client.reader("/hello.txt")?, &mut std::io::stdout())?;
    Ok(())
}
